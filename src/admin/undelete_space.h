// Whether the copy of an undelete fits beside its source. A copy that does not must stop before it
// fills a disk that other topics need.
#pragma once

#include <string>
#include <vector>

#include "admin/trash.h"

namespace taffrail::admin {

class CopySpace {
 public:
  /// `copy` is the name of the new topic, and `sizes` has the bytes that each of its partitions
  /// will hold. `cluster` outlives the object.
  CopySpace(client::Cluster& cluster, std::string copy, std::vector<int64_t> sizes)
      : cluster_(cluster), copy_(std::move(copy)), sizes_(std::move(sizes)) {}

  /// Call it before so many bytes are appended. It asks the brokers now and then, and ignores those
  /// that do not answer. Errors: kNoSpace, naming the broker and the amount; kCancelled.
  Result<> check(Task& task, ByteCount bytes);

 private:
  /// Empty if the rest of the copy fits everywhere.
  std::string find_shortage(Task& task);
  std::string shortage_of(Task& task, BrokerId broker);

  client::Cluster& cluster_;
  const std::string copy_;
  const std::vector<int64_t> sizes_;
  int64_t unchecked_bytes_ = 0;  ///< So many more bytes may be appended without a question.
  Instant due_;
};

}  // namespace taffrail::admin
