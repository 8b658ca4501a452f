// The objects below one prefix of an S3 bucket. Keys are relative to that prefix.
#pragma once

#include <functional>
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
  /// A name always gets the same bytes. Errors: also kUnsupported if the store enforces no
  /// checksum, or ignores the wish for encryption.
  virtual Result<> put(Task& task, const std::string& key, Slice bytes, Instant deadline) = 0;
  /// `size` bytes at `from`, or else the last ones. They are fewer only if the object has no more.
  virtual Result<Part> get(Task& task, const std::string& key, std::optional<ByteCount> from,
                           ByteCount size, Instant deadline) = 0;
  virtual Result<Page> list(Task& task, const std::string& prefix, bool by_folder,
                            const std::string& token, Instant deadline) = 0;
  virtual Result<> remove(Task& task, const std::string& key, Instant deadline) = 0;

  /// Visits each page of a listing, and any of them may be empty. `deadline` is asked for each
  /// page. A visit ends the listing by clearing Page::next.
  Result<> list_all(Task& task, const std::string& prefix, bool by_folder,
                    const std::function<Instant()>& deadline,
                    const std::function<Result<>(Page&)>& visit) {
    Page page;
    do {
      page = TRY(list(task, prefix, by_folder, page.next, deadline()));
      TRY(visit(page));
    } while (!page.next.empty());
    return {};
  }
  /// The keys that begin with `prefix`.
  Result<std::vector<std::string>> keys(Task& task, const std::string& prefix,
                                        const std::function<Instant()>& deadline) {
    std::vector<std::string> all;
    TRY(list_all(task, prefix, /*by_folder=*/false, deadline, [&](Page& page) -> Result<> {
      for (Listed& one : page.objects) all.push_back(std::move(one.key));
      return {};
    }));
    return all;
  }
};

}  // namespace taffrail::s3
