// Frees a large file in steps. All at once takes time by its size, and holds up every sync.
#pragma once

#include <algorithm>

#include "runtime/runtime.h"

namespace taffrail {

/// Cuts `file` to nothing, once its name is durably gone. Steps grow with `backlog`, the bytes that
/// wait behind it, so that removal keeps up with any writer. Errors: kCancelled, kIo.
inline Result<> shrink_away(Task& task, Runtime& runtime, File& file, ByteCount backlog) {
  // Other links keep the bytes, and need them.
  if (TRY(file.link_count(task)) > 0) return {};
  // A cut within a large page of the cache zeroes its rest, which a socket may still have to send.
  const ByteCount step = kLargestPage * (1 + std::min<ByteCount>(backlog / 1_GiB, 31));
  for (uint64_t size = TRY(file.size(task)); size > 0;) {
    size = (size - 1) / step * step;
    TRY(file.truncate(task, size));
    TRY(runtime.sleep_for(task, 10_ms));
  }
  return {};
}

}  // namespace taffrail
