#include "posix/small_blocks.h"

#include <array>
#include <cstdlib>
#include <utility>

namespace taffrail::posix {
namespace {

// The C library's blocks have 24, 40, 56 ... bytes, so these classes waste nothing.
constexpr size_t kBlockClasses = 40;
constexpr size_t kBlocksOfClassMax = 512;
constexpr size_t class_of(size_t size) { return (size + 7) / 16; }
constexpr size_t size_of_class(size_t number) { return number * 16 + 8; }

struct FreeBlocks {
  void* first = nullptr;  // Each holds the address of the next.
  size_t space = 0;       // Zero before the thread's first block and after its end.

  void* pop() { return std::exchange(first, *static_cast<void**>(first)); }
};
constinit thread_local std::array<FreeBlocks, kBlockClasses> free_blocks;

struct BlockCacheLife {
  BlockCacheLife() {
    for (FreeBlocks& blocks : free_blocks) blocks.space = kBlocksOfClassMax;
  }
  ~BlockCacheLife() {
    for (FreeBlocks& blocks : free_blocks)
      for (blocks.space = 0; blocks.first != nullptr;) std::free(blocks.pop());
  }
};

}  // namespace

void* take_block(size_t size) {
  if (size > size_of_class(kBlockClasses - 1)) return std::malloc(size);
  FreeBlocks& blocks = free_blocks[class_of(size)];
  if (blocks.first == nullptr) {
    static thread_local const BlockCacheLife life;
    return std::malloc(size_of_class(class_of(size)));
  }
  ++blocks.space;
  void* block = blocks.pop();
  // Records that stream through the core have pushed the next one out of its cache.
  __builtin_prefetch(blocks.first, /*for writing*/ 1);
  return block;
}

void give_back_block(void* block, size_t size) {
  if (block == nullptr || class_of(size) >= kBlockClasses || free_blocks[class_of(size)].space == 0)
    return std::free(block);
  FreeBlocks& blocks = free_blocks[class_of(size)];
  --blocks.space;
  *static_cast<void**>(block) = std::exchange(blocks.first, block);
}

}  // namespace taffrail::posix
