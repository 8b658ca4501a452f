// Bytes that are sent straight from a file, and never taken into memory.
#pragma once

#include <cstdint>
#include <memory>

namespace taffrail {

class File;

/// The bytes stay as they are for as long as `file` is held. Any shard may send them.
struct FileRange {
  std::shared_ptr<File> file;
  uint64_t position = 0;
  uint64_t size = 0;
};

/// A range among the slices of a message.
struct SplicedRange {
  size_t after = 0;  ///< So many of the slices go first.
  FileRange range;
};

}  // namespace taffrail
