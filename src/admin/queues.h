// The queues of share groups: their lag, their records by state, and why they stand still. As in
// group_lag.h, a report takes a few requests for each broker, and keeps what it could learn.
//
//   list_queues or locate_group -> read_queues -> totals_of, stalls_of
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "admin/health/findings.h"
#include "admin/inquiry.h"
#include "client/admin/queue_admin.h"

namespace taffrail::admin {

/// A coordinator waits some seconds for the leaders of its queues before it responds.
inline constexpr Duration kQueueRequestTime = 8_s;

struct QueuePartition {
  client::TopicPartition at;
  Result<client::QueueState> state;
  std::vector<std::string> members = {};  ///< The ids of the members that are assigned to it.
};

struct QueueConfig {
  std::string value;
  bool is_set = false;  ///< It is set for this group, and is not a default.
};

/// One share group. Names and reasons in it are not escaped.
struct QueueReport {
  client::GroupListing listing;
  /// kNotFound if there is no share group of this name.
  Result<client::GroupDescription> description;
  Result<> states;                         ///< Whether `partitions` is known.
  std::vector<QueuePartition> partitions;  ///< By topic and index.
  /// The configs of share groups that have a value, by name. They need the right DescribeConfigs.
  Result<std::map<std::string, QueueConfig>> configs;
  bool lacks_dead_letter_topic = false;  ///< The configs name a topic that does not exist.

  /// Empty if the config has no value, or is unknown.
  std::string config(std::string_view name) const;
  /// Empty if the group has no dead letters.
  std::string dead_letter_topic() const;
  /// In order.
  std::vector<std::string> topics() const;
};

/// Sums over the partitions where a figure is known. It is absent if it is known for none.
struct QueueTotals {
  std::optional<int64_t> lag;
  std::optional<int64_t> fresh;  ///< Records that were never delivered.
  std::optional<int64_t> locked;
  std::optional<int64_t> waiting;        ///< For a retry or their delivery time.
  std::optional<int64_t> dying;          ///< Their dead letters are not committed yet.
  std::optional<int64_t> oldest_age_ms;  ///< The age of the oldest unfinished record.
  bool is_complete = true;               ///< The lag of every partition is known.
};
QueueTotals totals_of(std::span<const QueuePartition> partitions);

struct QueueStall {
  enum Cause : uint8_t {
    kRefused,            ///< A partition has not opened the queue.
    kUnavailable,        ///< A partition's leader cannot be asked.
    kNoDeadLetterTopic,  ///< Records that are given up stay unfinished.
    kHeldBack,           ///< The leader names a reason, such as a limit.
    kNoMembers,          ///< Records are unfinished, and the group is empty.
  };
  Cause cause;
  std::string reason;  ///< Sentences.
  std::string advice;
  std::vector<client::TopicPartition> partitions = {};  ///< Empty if it concerns the whole group.
  bool is_fault = true;  ///< Somebody has to act. Otherwise the stall may end by itself.
};
/// The leader's name for the stall of a queue, such as "locks"; empty if it reports none.
std::string_view stall_name_in(const Result<client::QueueState>& state);
/// Why one partition's queue does not advance, without QueueStall::partitions. Pure.
std::optional<QueueStall> stall_of(const Result<client::QueueState>& state);
/// Why the group's queues do not advance, in the order of the causes. Pure.
std::vector<QueueStall> stalls_of(const QueueReport& queue);
/// "no_members".
std::string_view name_of(QueueStall::Cause cause);

/// The share groups that this client may see, by name. Inquiry::missing names the gaps.
Result<std::vector<client::GroupListing>> list_queues(Task& task, Inquiry& inquiry);
/// Reads members, queues and configs, in the order of `groups`.
std::vector<QueueReport> read_queues(Task& task, Inquiry& inquiry,
                                     std::vector<client::GroupListing> groups);
/// Waits for elections. Errors: kNotFound; kInvalid for a group of another type; kRefused,
/// kUnavailable, kUnsupported.
Result<client::GroupDescription> describe_queue(Task& task, client::Cluster& cluster,
                                                const std::string& group, Instant deadline);
/// The report of one group, whose members and partitions are known. Errors: as describe_queue().
Result<QueueReport> read_queue(Task& task, client::Cluster& cluster, const std::string& group,
                               Instant deadline);

/// For each topic, the queues with unfinished records in it, and how many they have. It leaves out
/// what the client may not see, or cannot learn by `deadline`.
std::map<std::string, std::map<std::string, int64_t>> unfinished_by_topic(Task& task,
                                                                          client::Cluster& cluster,
                                                                          Instant deadline);

/// Adds a finding for each stall but kUnavailable, which has its own, and kNoMembers.
Result<> check_queues(Task& task, client::Cluster& cluster, Instant deadline, Findings& findings);

}  // namespace taffrail::admin
