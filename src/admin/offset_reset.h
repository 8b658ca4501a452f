// Resetting the committed offsets of a group without members, in two steps: a plan, which changes
// nothing, and its application.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admin/inquiry.h"
#include "admin/place.h"

namespace taffrail::admin {

struct ResetRequest {
  std::string group;
  /// Topics with their partitions; an empty set means all of a topic. Without topics, the reset
  /// covers the partitions in which the group, or `like_group`, has an offset.
  std::map<std::string, std::set<int32_t>> topics = {};
  Place to = {};
  std::optional<int64_t> shift = {};  ///< Instead of `to`: this is added to each committed offset.
  std::string like_group = {};        ///< Instead of `to`: the offsets of this group.
  /// The group is a share group, whose offsets are the starts of its queues. Such a plan is applied
  /// with client::QueueAdmin.
  bool is_queue = false;
};

struct OffsetChange {
  client::TopicPartition at;
  LogRange log;
  std::optional<Offset> from;
  Offset to;
  /// The offset that was asked for, if it is outside the log. `to` is then the nearer end.
  std::optional<Offset> asked = {};
};

/// The changes, by topic and partition. It waits for elections until `deadline`. Errors: kBusy if
/// the group has members; kNotFound for a topic or partition, or if `like_group` has no offsets;
/// kInvalid for a shift without a committed offset, or for a share group without `is_queue`;
/// kRefused, kUnavailable, kNotLeader.
Result<std::vector<OffsetChange>> plan_reset(Task& task, client::Cluster& cluster,
                                             const ResetRequest& request, Instant deadline);

/// Commits a plan that was made earlier. Of each `log`, only the topic's id is used. Kafka's
/// protocol has no conditional commit, so a commit that arrives between the check and this one is
/// overwritten. Errors: kFenced, with nothing changed, if an offset is no longer `from`, a topic
/// has been replaced, or `to` has left the log; as plan_reset().
Result<> apply_reset(Task& task, client::Cluster& cluster, const std::string& group,
                     const std::vector<OffsetChange>& changes, Instant deadline);

}  // namespace taffrail::admin
