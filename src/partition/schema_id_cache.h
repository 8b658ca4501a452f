// The schema ids that the partitions of one shard validate records against. Shard 0 reads them from
// the registry (node/schema_follower.h), and sends every shard an update after each attempt.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "record/validate.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

class SubjectIds;

class SchemaIdCache {
 public:
  /// `request` asks shard 0 for a catch-up. Requests are numbered from 1. It must not wait.
  SchemaIdCache(Runtime& runtime, std::function<void(uint64_t number)> request)
      : runtime_(runtime), request_(std::move(request)) {}

  struct Update {
    std::shared_ptr<const SubjectIds> ids;  ///< Null: none are known.
    std::string failure;                    ///< Why the attempt failed; empty if it succeeded.
    uint64_t request = 0;  ///< The last request of this shard that came before the attempt began.
  };
  void update(Update update);

  /// The ids that are known now for the subject.
  SubjectCheck check_for(std::string subject) const;
  /// Has the node read the registry before the first batch needs it.
  void prefetch();

  /// The number of a request that has not been sent yet. Its catch-up begins after this call.
  uint64_t next_request() const { return requested_ + 1; }
  bool has_answered(uint64_t request) const { return answered_ >= request; }
  /// Sends the request unless that was done, and waits for its answer. Errors: kUnavailable, at
  /// once while the registry cannot be read; kCancelled.
  Result<> wait_for_answer(Task& task, uint64_t request);

 private:
  Runtime& runtime_;
  const std::function<void(uint64_t)> request_;
  std::shared_ptr<const SubjectIds> ids_;
  std::string failure_;
  uint64_t requested_ = 0;
  uint64_t answered_ = 0;
  WaitQueue updated_;
};

}  // namespace taffrail
