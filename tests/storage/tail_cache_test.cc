// Goal: small entries share blocks of memory, and a block is counted for as long as it lives.
// Method: two logs of one store fill the same blocks, and one of them drops its entries.
#include "storage/log/tail_cache.h"

#include <gtest/gtest.h>

#include "storage/support/test_world.h"

namespace taffrail {
namespace {

TEST(TailCache, CountsAWholeBlockWhileOneEntryKeepsItAlive) {
  TestWorld world;
  StoreOptions options = ample();
  options.arena_bytes = 8_MiB;
  ASSERT_TRUE(world.open(options));
  ASSERT_TRUE(world.run([&](Task& task) {
    Log& busy = *world.store->create_log(test_key(0)).value();
    Log& quiet = *world.store->create_log(test_key(1)).value();
    constexpr size_t kBlocks = 100;
    for (size_t i = 0; i < kBlocks; ++i) {
      append_batches(busy, Term(1), 7, 1_KiB);
      append_batches(quiet, Term(1), 1, 1_KiB);
      append_batches(busy, Term(1), 8, 1_KiB);
    }
    append_batches(busy, Term(1), 16 * kBlocks, 1_KiB);
    ASSERT_TRUE(busy.truncate_from(LogIndex(1)));
    world.store->cache().evict();

    ByteCount pinned = 0;
    const auto entries = quiet.read_entries(task, LogIndex(1), 1_MiB, kBlocks).value();
    for (const Entry& entry : entries) pinned += entry.payload.pinned_size();
    EXPECT_EQ(pinned, kBlocks * 16_KiB);
    EXPECT_GE(world.store->cache().size_bytes(), pinned);
    EXPECT_LT(world.store->cache().size_bytes(), pinned + kBlocks * 1_KiB);
  }));
}

}  // namespace
}  // namespace taffrail
