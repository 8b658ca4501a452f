// How far groups have read: their lag in offsets, and in time, which is the age of the first unread
// record. Each step sends a few requests to each broker, however many groups it covers, and keeps
// what the brokers that respond have reported.
//
//   list_groups or locate_group -> read_groups -> measure_offsets -> measure_times -> find_stalls
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "admin/first_record.h"
#include "admin/inquiry.h"
#include "client/admin/queue_admin.h"

namespace taffrail::admin {

/// Why a reader stands still; see stalls.h.
struct Stall {
  /// In the order in which they are checked.
  enum Cause : uint8_t {
    kNoLeader,
    kRebalance,
    kNoOwner,
    kOffsetOutOfRange,
    kOpenTransaction,
    kNotCommitting,
    kAwaitingCommit,
    kQueueStalled,
  };
  Cause cause;
  std::string reason;  ///< Sentences. Names in them are not escaped.
  std::string advice;
  std::string transactional_id = {};   ///< For kOpenTransaction, if this client may see the id.
  std::optional<int64_t> age_ms = {};  ///< The age of the transaction, or of the last commit.
};

/// A partition that a group has an offset in, or that is assigned to a member.
struct PartitionLag {
  client::TopicPartition at;
  std::optional<Offset> committed;
  std::optional<int64_t> commit_age_ms;
  std::string member;      ///< Empty if the partition has no owner.
  bool is_moving = false;  ///< The consumer protocol is giving it to another member.
  Result<LogRange> log;
  FirstRecord unread;
  std::optional<int64_t> lag_ms;  ///< 0 only if no record is unread.
  std::optional<Stall> stall;
  /// Only for a share group, which has neither `committed` nor `member`.
  std::optional<Result<client::QueueState>> queue = {};

  /// Where reading continues. Without a committed offset, every record counts as unread.
  Offset position() const;
  /// In offsets, as Kafka counts it: markers and removed records within the log are included.
  std::optional<int64_t> lag() const;
  /// A sentence if `lag_ms` is unknown.
  std::string why_unknown() const;
};

struct GroupLag {
  client::GroupListing listing;
  Result<client::GroupDescription> description;
  Result<> offsets;                      ///< Whether the committed offsets are known.
  std::vector<PartitionLag> partitions;  ///< By topic and index.
};

/// The sum of the lags in offsets, and the largest lag in time, over the partitions where they are
/// known. A figure is absent if it is known for none.
struct LagTotals {
  std::optional<int64_t> lag;
  std::optional<int64_t> lag_ms;
  bool is_lag_complete = true;
  bool is_lag_ms_complete = true;
  std::string why_incomplete;
};
LagTotals totals_of(const GroupLag& group, std::span<const PartitionLag> partitions);

/// Calls `ask` with the indexes of some groups of one coordinator, until all have been asked for.
/// Returns the error of each group that was not.
std::map<size_t, Error> ask_coordinators(
    Task& task, Inquiry& inquiry, const std::vector<client::GroupListing>& groups,
    const std::function<Result<>(Task&, BrokerId, std::span<const size_t>)>& ask);
std::vector<std::string> group_names(const std::vector<client::GroupListing>& groups,
                                     std::span<const size_t> indexes);

/// The groups that this client may see, by name. Inquiry::missing names the gaps.
Result<std::vector<client::GroupListing>> list_groups(Task& task, Inquiry& inquiry);
/// Only the name and the coordinator are set. Errors: kRefused, kUnavailable.
Result<client::GroupListing> locate_group(Task& task, Inquiry& inquiry, const std::string& name);
/// Those of `groups` that have an offset or an assignment in one of `topics`. This reads the
/// offsets of all, with a request for every 500 groups.
std::vector<client::GroupListing> readers_of(Task& task, Inquiry& inquiry,
                                             std::vector<client::GroupListing> groups,
                                             const std::set<std::string>& topics);

/// Reads members and committed offsets, in the order of `groups`. If `topics` is not empty, other
/// topics are left out. Groups beyond 100,000 partitions in all get the error kTooLarge.
std::vector<GroupLag> read_groups(Task& task, Inquiry& inquiry,
                                  std::vector<client::GroupListing> groups,
                                  const std::set<std::string>& topics = {});
/// Sets PartitionLag::log.
void measure_offsets(Task& task, Inquiry& inquiry, std::span<GroupLag> groups);
/// Sets PartitionLag::unread and lag_ms. If there are too many, earlier partitions are preferred.
void measure_times(Task& task, Inquiry& inquiry, std::span<PartitionLag* const> partitions);
/// The same for whole groups. The partitions with the largest lag of each group are preferred.
void measure_times(Task& task, Inquiry& inquiry, std::span<GroupLag> groups);

}  // namespace taffrail::admin
