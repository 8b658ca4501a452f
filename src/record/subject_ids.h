// The schema ids of each subject of the registry, as brokers need them to validate records.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/schema_guid.h"
#include "base/units.h"

namespace taffrail {

class Task;

/// The schemas of one subject. Both lists are sorted.
struct SubjectSchemas {
  std::vector<int32_t> ids;
  std::vector<SchemaGuid> guids = {};
};

/// Immutable, so all shards share it. A changed copy shares the unchanged parts with its original.
class SubjectIds {
 public:
  using Ids = std::shared_ptr<const SubjectSchemas>;
  using BySubject = std::map<std::string, Ids, std::less<>>;

  /// Null if the subject has no ids.
  Ids find(std::string_view subject) const;
  /// A copy in which the subjects of `changes` have these ids. Null removes a subject.
  SubjectIds with(const BySubject& changes) const;

 private:
  static constexpr size_t kBuckets = 256;
  static size_t bucket_of(std::string_view subject);

  std::array<std::shared_ptr<const BySubject>, kBuckets> buckets_;
};

/// A node's source of ids. It is an interface because a node does not link the client.
class SubjectIdsReader {
 public:
  virtual ~SubjectIdsReader() = default;
  /// Reads all that the registry had stored when the call began. After an error the next call
  /// continues the work.
  virtual Result<> catch_up(Task& task, Instant deadline) = 0;
  /// The ids after the last catch_up() that succeeded. Null if there was none, or if the registry's
  /// topic was deleted since.
  virtual std::shared_ptr<const SubjectIds> ids() const = 0;
  /// Call it before the destructor.
  virtual void close(Task& task) = 0;
};

}  // namespace taffrail
