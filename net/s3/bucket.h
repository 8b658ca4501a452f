// The objects below one prefix of an S3 bucket. Keys are relative to that prefix.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "runtime/runtime.h"

namespace taffrail::s3 {

struct Listed {
  std::string key = {};
  ByteCount size_bytes = 0;
  WallTime modified = {};  ///< By the store's clock, which may count whole seconds.
};
struct Page {
  std::vector<Listed> objects = {};
  std::vector<std::string> folders = {};  ///< Whole prefixes, with their last slash.
  std::string next = {};                  ///< The token of the next page; empty at the end.
};
struct Part {
  Slice bytes = {};
  ByteCount object_bytes = 0;
};

/// Any fibers of one shard may use it at once. Each call retries until its deadline, and
/// passes it only to finish a response that keeps arriving.
/// Errors: kNotFound only for NoSuchKey; kRefused, kUnavailable, kTimedOut, kCorrupt, kCancelled.
class Bucket {
 public:
  virtual ~Bucket() = default;
  /// Errors: also kUnsupported if the store enforces no checksum.
  virtual Result<> put(Task& task, const std::string& key, Slice bytes, Instant deadline) = 0;
  /// `size` bytes at `from`, or else the last ones. They are fewer only if the object has no more.
  virtual Result<Part> get(Task& task, const std::string& key, std::optional<ByteCount> from,
                           ByteCount size, Instant deadline) = 0;
  virtual Result<Page> list(Task& task, const std::string& prefix, bool by_folder,
                            const std::string& token, Instant deadline) = 0;
  virtual Result<> remove(Task& task, const std::string& key, Instant deadline) = 0;
};

}  // namespace taffrail::s3
