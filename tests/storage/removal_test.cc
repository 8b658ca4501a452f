// Goal: a start deletes the directory of an unknown log only if its removal had begun (I-M20), and
// the files that a discarded log has left are harmless. Method: directories are made by hand, with
// and without the marker, and a removal fails.
#include <gtest/gtest.h>

#include <algorithm>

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

TEST(DiscardedLog, IsReplacedAlthoughItsFilesCannotBeRemovedYet) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = world.store->create_log(test_key(0)).value();
  append_batches(*log, Term(1), 10, 300);
  log->set_committed(LogIndex(10));
  const auto has_old_segment = [&] {
    return std::ranges::any_of(world.disk.paths(),
                               [](const std::string& path) { return path.ends_with("001.log"); });
  };
  Entry config;
  config.meta = {LogIndex(30), Term(2), EntryKind::kConfig, Offset(25)};
  config.payload = Slice("voters");
  ASSERT_TRUE(world.run([&](Task& task) {
    ASSERT_TRUE(world.store->checkpoint(task));
    world.disk.fail_removals = 1;
    EXPECT_TRUE(log->install_snapshot(task, {config.meta.id(), Offset(25), Slice("thirty")},
                                      Offset(25), config));
    append_batches(*log, Term(2), 2, 300);
    log->set_committed(LogIndex(32));
    ASSERT_TRUE(world.store->checkpoint(task));
  }));
  EXPECT_TRUE(has_old_segment());
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  log = world.store->find_log(test_key(0));
  ASSERT_TRUE(world.run([&](Task& task) {
    EXPECT_EQ(log->read_entries(task, LogIndex(31), 1_MiB, 2).value().at(0).meta.term, Term(2));
    ASSERT_TRUE(log->install_snapshot(task, {log->last(), log->next_offset(), Slice("later")},
                                      log->next_offset(), config));
    ASSERT_TRUE(world.store->checkpoint(task));
  }));
  EXPECT_FALSE(has_old_segment());
}

}  // namespace
}  // namespace taffrail
