// Goal: a start deletes the directory of an unknown log only if its removal had begun (I-M20).
// Method: directories are made by hand, with and without the marker.
#include <gtest/gtest.h>

#include "storage/support/test_world.h"

namespace taffrail {
namespace {

TEST(UnknownDirectory, IsSetAsideUnlessItIsMarked) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  ASSERT_TRUE(world.run([&](Task& task) {
    Disk& disk = world.store->runtime().disk();
    for (const int32_t n : {0, 1}) {
      const std::string directory = "shard-0/logs/" + test_key(n).text();
      ASSERT_TRUE(disk.make_directory(task, directory));
      ASSERT_TRUE(disk.open(task, directory + "/snapshot", OpenMode::kCreate));
      ASSERT_TRUE(n == 0 || disk.open(task, directory + "/" + kRemovalMarker, OpenMode::kCreate));
    }
  }));
  world.crash(false);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_EQ(world.store->recovery().set_aside,
            std::vector{"shard-0/damaged/" + test_key(0).text() + ".snapshot"});
  ASSERT_TRUE(world.run([&](Task& task) {
    EXPECT_TRUE(world.store->runtime().disk().list(task, "shard-0/logs").value().empty());
  }));
}

}  // namespace
}  // namespace taffrail
