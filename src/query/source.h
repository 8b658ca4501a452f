// Where the records of a table come from.
#pragma once

#include <memory>
#include <span>

#include "client/record.h"
#include "query/narrowing.h"
#include "runtime/scheduler.h"

namespace taffrail::query {

/// Records of one partition, in the order of their offsets.
struct Chunk {
  int32_t partition = 0;
  std::span<const client::ConsumedRecord> records = {};
};

/// One pass over a source.
class Feed {
 public:
  virtual ~Feed() = default;
  /// The result is valid until the next call. It is empty only at the end.
  virtual Result<Chunk> next(Task& task) = 0;
};

class Source {
 public:
  virtual ~Source() = default;
  virtual const std::string& name() const = 0;
  /// An estimate, for the planner.
  virtual int64_t record_count() const = 0;
  /// Whether its feeds end, and give the same records each time.
  virtual bool may_be_held() const { return true; }
  /// The feed may also give records outside `narrowing`.
  virtual std::unique_ptr<Feed> open(const Narrowing& narrowing) = 0;
  /// A number that no other record has.
  virtual int64_t row_id(int32_t partition, Offset offset) const = 0;
};

}  // namespace taffrail::query
