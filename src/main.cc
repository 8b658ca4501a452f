// taffrail: picks a world and runs a subcommand in it.
#include <algorithm>
#include <cstdlib>
#include <exception>
#include <new>
#include <string>
#include <vector>

#include "base/check.h"
#include "cli/app.h"
#include "cli/run.h"
#include "posix/small_blocks.h"

// Every form is replaced, because a preloaded allocator would supply the missing ones. Its blocks
// would then enter the cache of small blocks, which takes them for larger than they are.
// Sanitizers have to see every allocation.
#ifndef TAFFRAIL_SANITIZED
namespace {

using std::align_val_t;
using std::nothrow_t;
using taffrail::posix::give_back_block;
using taffrail::posix::take_block;

void* or_throw(void* block) {
  if (block == nullptr) throw std::bad_alloc();
  return block;
}

// Aligned blocks never enter the cache.
void* take_aligned(size_t size, align_val_t alignment) {
  const size_t boundary = std::max(static_cast<size_t>(alignment), sizeof(void*));
  void* block = nullptr;
  return posix_memalign(&block, boundary, std::max<size_t>(size, 1)) == 0 ? block : nullptr;
}

// If g++ inlines this call, it warns that free() does not match new.
[[gnu::noinline]] void release(void* block) { std::free(block); }

}  // namespace

// These two stay functions under LTO, so that bench/counts sees their calls.
[[gnu::noinline]] void* operator new(size_t size) { return or_throw(take_block(size)); }
[[gnu::noinline]] void operator delete(void* block, size_t size) noexcept {
  give_back_block(block, size);
}
void* operator new(size_t size, const nothrow_t&) noexcept { return take_block(size); }
void* operator new(size_t size, align_val_t to) { return or_throw(take_aligned(size, to)); }
void* operator new(size_t size, align_val_t to, const nothrow_t&) noexcept {
  return take_aligned(size, to);
}
void operator delete(void* block) noexcept { release(block); }
void operator delete(void* block, const nothrow_t&) noexcept { release(block); }
void operator delete(void* block, align_val_t) noexcept { release(block); }
void operator delete(void* block, size_t, align_val_t) noexcept { release(block); }
void operator delete(void* block, align_val_t, const nothrow_t&) noexcept { release(block); }

void* operator new[](size_t size) { return or_throw(take_block(size)); }
void* operator new[](size_t size, const nothrow_t&) noexcept { return take_block(size); }
void* operator new[](size_t size, align_val_t to) { return or_throw(take_aligned(size, to)); }
void* operator new[](size_t size, align_val_t to, const nothrow_t&) noexcept {
  return take_aligned(size, to);
}
void operator delete[](void* block, size_t size) noexcept { give_back_block(block, size); }
void operator delete[](void* block) noexcept { release(block); }
void operator delete[](void* block, const nothrow_t&) noexcept { release(block); }
void operator delete[](void* block, align_val_t) noexcept { release(block); }
void operator delete[](void* block, size_t, align_val_t) noexcept { release(block); }
void operator delete[](void* block, align_val_t, const nothrow_t&) noexcept { release(block); }
#endif

int main(int argc, char** argv) {
  // Third parties may throw; nothing here catches on purpose, so a stray one is a bug with a
  // message.
  try {
    return taffrail::cli::run_main(
        taffrail::cli::words_of_program(std::vector<std::string>(argv, argv + argc)));
  } catch (const std::exception& e) {
    taffrail::check_failed(__FILE__, __LINE__, "no exception leaves the program", e.what());
  }
}
