// What an operator asks about share groups, and does to their queues. GroupAdmin lists and deletes
// groups of every type. All calls may fail with kUnsupported if the cluster has no share groups.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/admin/group_admin.h"
#include "protocol/messages/describe_share_group_offsets.h"
#include "protocol/messages/queue_schedule.h"

namespace taffrail::client {

/// A share group's state in one partition.
struct QueueState {
  Offset start = kNoOffset;         ///< All records below it are finished; kNoOffset: unknown.
  std::optional<int64_t> lag = {};  ///< The unfinished records.
  /// Only Taffrail reports the counts by state.
  std::optional<protocol::DescribeShareGroupOffsetsResponse::Queue> counts = {};
  std::string explanation = {};  ///< The broker's words for a stall in `counts`, or an opening.
  /// The partition has yet to confirm an opening or a reset, so no figure is known.
  bool is_opening = false;
};
using QueueStates = std::map<TopicPartition, Result<QueueState>>;

class QueueAdmin {
 public:
  /// `cluster` outlives it.
  explicit QueueAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// Errors: kNotFound, also for a group of another type; kRefused, kUnavailable, kTimedOut,
  /// kCancelled.
  Result<GroupDescription> describe(Task& task, const std::string& group, Instant deadline);
  /// Every queue of the group; none if the group does not exist. Errors: as above.
  Result<QueueStates> states(Task& task, const std::string& group, Instant deadline);
  /// Opens or resets queues of a group without members, and creates a missing group. The queues
  /// forget their locks and delivery counts. After an error, some may have changed. Errors: kBusy
  /// if the group has members; kInvalid if it has another type; kNotFound for a partition; as
  /// above. Taffrail refuses a topic whose id differs from that in `topic_ids`.
  Result<> set_offsets(Task& task, const std::string& group,
                       const std::map<TopicPartition, Offset>& offsets, Instant deadline,
                       const std::map<std::string, TopicId>& topic_ids = {});
  /// As set_offsets(), but queues that exist stay as they are, and the group may have members.
  /// Kafka and version 0.4 treat it as set_offsets().
  Result<> complete(Task& task, const std::string& group,
                    const std::map<TopicPartition, Offset>& offsets, Instant deadline);
  /// Finishes all records of these partitions, also while the group has members. Errors:
  /// kUnsupported unless has_operations(); as set_offsets().
  Result<> purge(Task& task, const std::string& group,
                 const std::vector<TopicPartition>& partitions, Instant deadline);
  /// Whether the group's coordinator is a Taffrail broker at format level 5. Errors: as describe().
  Result<bool> has_operations(Task& task, const std::string& group, Instant deadline);
  /// The scheduled records of a part of the log that begins at `from`. Errors: kUnsupported from
  /// Kafka and version 0.4; kNotFound, kRefused, kUnavailable, kTimedOut, kCancelled.
  Result<protocol::ScheduleAnswer> scheduled(Task& task, const std::string& group,
                                             const TopicPartition& at, Offset from, int32_t most,
                                             Instant deadline);
  /// Finishes a record without a delivery. Errors: INVALID_RECORD_STATE if it is locked, missing or
  /// finished, which an attempt whose response was lost may have caused; as scheduled().
  Result<> cancel(Task& task, const std::string& group, const TopicPartition& at, Offset offset,
                  Instant deadline);
  /// Drops the group's queues in these topics. Errors: kBusy if the group has members; kNotFound
  /// for the group, or for a topic in which it has no queue; as above.
  Result<> forget_topics(Task& task, const std::string& group,
                         const std::vector<std::string>& topics, Instant deadline);

  // These ask one coordinator once, and return a result for each of `groups`, in order.

  Result<std::vector<Result<GroupDescription>>> describe_at(Task& task, BrokerId broker,
                                                            const std::vector<std::string>& groups,
                                                            Instant deadline);
  Result<std::vector<Result<QueueStates>>> states_at(Task& task, BrokerId broker,
                                                     const std::vector<std::string>& groups,
                                                     Instant deadline);

 private:
  Cluster& cluster_;
};

}  // namespace taffrail::client
