// One shard's use of the bucket, as handlers and metrics see it.
#pragma once

#include <optional>

#include "runtime/scheduler.h"

namespace taffrail {

struct TierReply;
struct TierRequest;
template <class Request, class Reply>
struct PrivateRequests;
using TierRequests = PrivateRequests<TierRequest, TierReply>;

struct TierFigures {
  uint64_t uploaded_bytes = 0;
  uint64_t cold_read_bytes = 0;
  uint64_t failed_requests = 0;
  uint64_t removed_objects = 0;
  uint64_t relayed_bytes = 0;  ///< Sections that went through the bucket.
  uint64_t inlined_bytes = 0;  ///< Those that went inside their notices.
  int64_t memory_bytes = 0;
  int64_t waiting_bytes = 0;
  int64_t partitions_behind = 0;
  int64_t damaged_objects = 0;
  int64_t backup_age_ms = -1;  ///< Only whole backups count, and only on group 0's leader.
  int64_t hold_ms = -1;
  bool is_unreachable = false;
  bool is_shared = false;
};

class Tiers {
 public:
  virtual ~Tiers() = default;
  virtual const TierRequests& requests() const = 0;
  /// Takes the request to the shards and nodes that it concerns. The caller checks the rights.
  virtual TierReply serve(Task& task, const TierRequest& request) = 0;
  /// Whether the cluster has an archive, a restore, or a topic that is uploaded, relayed or paused.
  virtual bool is_in_use() const = 0;
  /// Nothing on a node without a bucket.
  virtual std::optional<TierFigures> figures() const = 0;
};

}  // namespace taffrail
