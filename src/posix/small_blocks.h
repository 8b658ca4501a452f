// A cache of small blocks for each thread, in front of malloc.
//
// One sync answers dozens of requests, which free their blocks together. The C library caches seven
// of a size, so most of them took its slow path: a seventh of a broker's time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdlib>
#include <utility>

namespace taffrail::posix {

/// One thread's free blocks of one class of sizes.
struct FreeBlocks {
  // The C library's blocks have 24, 40, 56 ... bytes, so these classes waste nothing.
  static constexpr size_t kClasses = 40;
  static constexpr size_t class_of(size_t size) { return (size + 7) / 16; }
  static constexpr size_t size_of_class(size_t number) { return number * 16 + 8; }
  static constexpr bool is_small(size_t size) { return size <= size_of_class(kClasses - 1); }

  void* pop() { return std::exchange(first, *static_cast<void**>(first)); }

  void* first = nullptr;  ///< Each holds the address of the next.
  size_t space = 0;       ///< Zero before the thread's first block and after its end.
};
inline constinit thread_local std::array<FreeBlocks, FreeBlocks::kClasses> free_blocks;

/// As take_block(), but always from malloc.
void* take_new_block(size_t size);

/// Gives this thread's cached blocks to the C library. Each of them keeps a page in use.
void free_cached_blocks();

/// Null if there is no memory. The block may also be given to free().
inline void* take_block(size_t size) {
  if (!FreeBlocks::is_small(size) || free_blocks[FreeBlocks::class_of(size)].first == nullptr)
    return take_new_block(size);
  FreeBlocks& blocks = free_blocks[FreeBlocks::class_of(size)];
  ++blocks.space;
  void* block = blocks.pop();
  // Records that stream through the core have pushed the next one out of its cache.
  __builtin_prefetch(blocks.first, /*for writing*/ 1);
  return block;
}

/// `size` is what the block was taken with. Any thread may give it back.
inline void give_back_block(void* block, size_t size) {
  if (block == nullptr || !FreeBlocks::is_small(size)) return std::free(block);
  FreeBlocks& blocks = free_blocks[FreeBlocks::class_of(size)];
  if (blocks.space == 0) return std::free(block);
  --blocks.space;
  *static_cast<void**>(block) = std::exchange(blocks.first, block);
}

}  // namespace taffrail::posix
