// Goal: a durable write never waits for other operations. Method: more operations than there are
// threads block until the write has returned.
#include "posix/disk_queue.h"

#include <gtest/gtest.h>

#include <array>
#include <latch>

#include "posix/support/world.h"

namespace taffrail::posix {
namespace {

TEST(ThreadDiskQueue, ADurableWritePassesOperationsThatBlock) {
  TestWorld world;
  world.run([](Task& task, Shard& shard) {
    const auto file = *shard.runtime.disk().open(task, "f", OpenMode::kCreate);
    std::latch written(1);
    std::array<DiskOp, 16> blocking;
    for (DiskOp& op : blocking) {
      op.argument = &written;
      op.call = [](void* latch) {
        static_cast<std::latch*>(latch)->wait();
        return 0;
      };
      static_cast<Loop&>(shard.runtime.scheduler()).disk_queue().submit(op);
    }
    const ByteView part = as_bytes("record");
    EXPECT_TRUE(file->write_and_sync(task, 0, std::span(&part, 1)));
    written.count_down();
    for (DiskOp& op : blocking) op.done.wait_through(task);
  });
}

}  // namespace
}  // namespace taffrail::posix
