// Goal: a cached block is as large as was asked for, and has one owner. Method: every size, taken
// and given back on two threads.
#include "posix/small_blocks.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <set>
#include <thread>

namespace taffrail::posix {
namespace {

TEST(SmallBlocks, AreLargeEnoughAndGivenOutOnce) {
  std::vector<void*> blocks(1000);
  const auto exchange_all = [&] {
    for (size_t size = 0; size < blocks.size(); ++size) give_back_block(blocks[size], size);
    for (size_t size = 0; size < blocks.size(); ++size) {
      blocks[size] = take_block(size);
      EXPECT_GE(malloc_usable_size(blocks[size]), size);
    }
    EXPECT_EQ(std::set(blocks.begin(), blocks.end()).size(), blocks.size());
  };
  exchange_all();
  exchange_all();
  std::thread(exchange_all).join();
  for (size_t size = 0; size < blocks.size(); ++size) give_back_block(blocks[size], size);
}

TEST(SmallBlocks, AreCachedAgainAfterTheCacheWasEmptied) {
  const FreeBlocks& cached = free_blocks[FreeBlocks::class_of(100)];
  for (int i = 0; i < 1000; ++i) {
    give_back_block(take_block(100), 100);
    ASSERT_NE(cached.first, nullptr);
    free_cached_blocks();
    ASSERT_EQ(cached.first, nullptr);
  }
}

}  // namespace
}  // namespace taffrail::posix
