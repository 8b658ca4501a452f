#include "broker/support/heap_meter.h"

#include <malloc.h>

#include <algorithm>
#include <cstdlib>

namespace taffrail::test {
namespace {

struct HeapState {
  bool counting = false;
  int64_t in_use = 0;
  int64_t allocations = 0;  // In this turn.
  int64_t allocated = 0;    // In this turn.
  HeapMeter::Counts most;
};
constinit HeapState heap_state;

[[maybe_unused]] void* note_allocated(void* block) {
  if (!heap_state.counting || block == nullptr) return block;
  const auto size = static_cast<int64_t>(malloc_usable_size(block));
  ++heap_state.allocations;
  ++heap_state.most.allocations;
  heap_state.allocated += size;
  heap_state.in_use += size;
  heap_state.most.peak_bytes = std::max(heap_state.most.peak_bytes, heap_state.in_use);
  return block;
}

[[maybe_unused]] void* note_freed(void* block) {
  if (heap_state.counting) heap_state.in_use -= static_cast<int64_t>(malloc_usable_size(block));
  return block;
}

}  // namespace

HeapMeter::HeapMeter() {
  heap_state = {};
  heap_state.counting = true;
}

HeapMeter::~HeapMeter() { heap_state.counting = false; }

void HeapMeter::end_turn() {
  Counts& most = heap_state.most;
  most.turn_allocations = std::max(most.turn_allocations, heap_state.allocations);
  most.turn_bytes = std::max(most.turn_bytes, heap_state.allocated);
  heap_state.allocations = heap_state.allocated = 0;
}

HeapMeter::Counts HeapMeter::counts() const { return heap_state.most; }

#ifdef TAFFRAIL_SANITIZED
bool HeapMeter::works() { return false; }
#else
bool HeapMeter::works() { return true; }
#endif

}  // namespace taffrail::test

#ifndef TAFFRAIL_SANITIZED
// A program's own malloc takes the place of glibc's, which stays available under these names.
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" {
void* __libc_malloc(size_t size);
void* __libc_calloc(size_t count, size_t size);
void* __libc_realloc(void* block, size_t size);
void __libc_free(void* block);

void* malloc(size_t size) noexcept { return taffrail::test::note_allocated(__libc_malloc(size)); }
void* calloc(size_t count, size_t size) noexcept {
  return taffrail::test::note_allocated(__libc_calloc(count, size));
}
void* realloc(void* block, size_t size) noexcept {
  return taffrail::test::note_allocated(__libc_realloc(taffrail::test::note_freed(block), size));
}
void free(void* block) noexcept { __libc_free(taffrail::test::note_freed(block)); }
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)
#endif
