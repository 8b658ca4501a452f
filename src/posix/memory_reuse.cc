#include "posix/memory_reuse.h"

#include <malloc.h>
#include <sys/mman.h>

#include <climits>
#include <cstdlib>

#include "runtime/stack_reuse.h"

namespace taffrail::posix {

// Every call here is advice. If the system declines it, the process is only slower.
void keep_free_memory() {
#ifndef TAFFRAIL_SANITIZED
  keep_free_stacks();
  mallopt(M_MMAP_MAX, 0);
  mallopt(M_TRIM_THRESHOLD, INT_MAX);
  // The heap grows by this block, and later allocations are cut from it. Only touched pages count.
  constexpr size_t kHugePage = 2 << 20;
  constexpr size_t kHeapInHugePages = 32 * kHugePage;
  void* heap = std::aligned_alloc(kHugePage, kHeapInHugePages);
  if (heap != nullptr) (void)madvise(heap, kHeapInHugePages, MADV_HUGEPAGE);
  std::free(heap);
#endif
}

}  // namespace taffrail::posix
