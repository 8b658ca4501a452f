// A cache of small blocks for each thread, in front of malloc.
//
// One sync answers dozens of requests, which free their blocks together. The C library caches seven
// of a size, so most of them took its slow path: a seventh of a broker's time.
#pragma once

#include <cstddef>

namespace taffrail::posix {

/// Null if there is no memory. The block may also be given to free().
void* take_block(size_t size);
/// `size` is what the block was taken with. Any thread may give it back.
void give_back_block(void* block, size_t size);

}  // namespace taffrail::posix
