// Aligned memory for direct reads and writes. All threads of a node share a few buffers.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace taffrail::posix {

/// Borrows a buffer for as long as it lives. A large one is a huge page, which the kernel pins and
/// hands to the disk in one piece instead of 512.
class StagingBuffer {
 public:
  explicit StagingBuffer(uint64_t size);
  ~StagingBuffer();
  StagingBuffer(const StagingBuffer&) = delete;
  StagingBuffer& operator=(const StagingBuffer&) = delete;

  /// May be shorter than was asked for.
  MutableBytes bytes() const { return bytes_; }

 private:
  MutableBytes bytes_;
};

}  // namespace taffrail::posix
