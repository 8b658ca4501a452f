#include "posix/staging_buffer.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <mutex>

#include "base/check.h"
#include "base/units.h"

namespace taffrail::posix {
namespace {

struct StagingPool {
  const size_t buffer_bytes;
  std::mutex mutex = {};
  std::array<uint8_t*, 32> free = {};  // The last one was used last, and is warm in the caches.
  size_t count = 0;
};

// An idle node writes little, and never touches a large buffer.
StagingPool small_staging{256_KiB};
StagingPool large_staging{2_MiB};

StagingPool& staging_for(uint64_t size) {
  return size <= small_staging.buffer_bytes ? small_staging : large_staging;
}

uint8_t* take_staging(StagingPool& pool) {
  {
    const std::lock_guard lock(pool.mutex);
    if (pool.count > 0) return pool.free[--pool.count];
  }
  const bool large = &pool == &large_staging;
  void* made = std::aligned_alloc(large ? pool.buffer_bytes : 4096, pool.buffer_bytes);
  CHECK(made != nullptr, "out of memory");
  if (large) (void)madvise(made, pool.buffer_bytes, MADV_HUGEPAGE);
  return static_cast<uint8_t*>(made);
}

}  // namespace

StagingBuffer::StagingBuffer(uint64_t size)
    : bytes_(take_staging(staging_for(size)), std::min<size_t>(size, large_staging.buffer_bytes)) {}

StagingBuffer::~StagingBuffer() {
  StagingPool& pool = staging_for(bytes_.size());
  const std::lock_guard lock(pool.mutex);
  if (pool.count < pool.free.size())
    pool.free[pool.count++] = bytes_.data();
  else
    std::free(bytes_.data());
}

}  // namespace taffrail::posix
