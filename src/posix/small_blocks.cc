#include "posix/small_blocks.h"

namespace taffrail::posix {
namespace {

constexpr size_t kBlocksOfClassMax = 512;

struct BlockCacheLife {
  BlockCacheLife() {
    for (FreeBlocks& blocks : free_blocks) blocks.space = kBlocksOfClassMax;
  }
  ~BlockCacheLife() {
    free_cached_blocks();
    for (FreeBlocks& blocks : free_blocks) blocks.space = 0;
  }
};

}  // namespace

void free_cached_blocks() {
  for (FreeBlocks& blocks : free_blocks)
    for (; blocks.first != nullptr; ++blocks.space) std::free(blocks.pop());
}

void* take_new_block(size_t size) {
  if (!FreeBlocks::is_small(size)) return std::malloc(size);
  static thread_local const BlockCacheLife life;
  return std::malloc(FreeBlocks::size_of_class(FreeBlocks::class_of(size)));
}

}  // namespace taffrail::posix
