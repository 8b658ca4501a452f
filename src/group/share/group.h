// A share group (KIP-932), as its coordinator leads it. Members may share a partition, so nothing
// is revoked: each member gets its target with its next heartbeat.
//
//    group epoch ------ subscriptions, topics or open queues changed ---> +1
//    target epoch ----- the targets of all members are made anew -------> = group epoch
//    member epoch ----- the member's heartbeat --------------------------> = target epoch
//
// A partition is assigned only once its queue is open (I-G10). The class is pure. Like
// ConsumerGroup, it changes its state by the records that it puts into Effects, and undo() takes
// them back if they cannot be appended.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "group/consumer/assignor.h"
#include "group/effects.h"
#include "group/options.h"
#include "group/share/queues.h"
#include "group/share/state.h"
#include "group/subscriptions.h"
#include "group/topics.h"

namespace taffrail::group {

/// One partition of AlterShareGroupOffsets, whose topic was looked up.
struct QueueReset {
  /// As AlterShareGroupOffsetsRequest::Mode.
  enum class Mode : uint8_t { kReset, kComplete, kPurge };

  Topic topic;
  int32_t partition = 0;
  Offset offset = kNoOffset;  ///< kNoOffset: as the group's share.auto.offset.reset says.
  Mode mode = Mode::kReset;
  int64_t mirror_round = 0;  ///< These two are as in a CommitRequest.
  int64_t mirror_since = 0;
};

class ShareGroup {
 public:
  using Request = protocol::ShareGroupHeartbeatRequest;
  using Response = protocol::ShareGroupHeartbeatResponse;

  struct Context {
    const Options& options;
    const Topics& topics;
    LogIndex applied = {};    ///< The table holds all up to this entry.
    int64_t serial_skip = 0;  ///< For ShareQueues::take_serial().
  };
  struct Beat : Call {
    const Request& request;
    const std::string& client_id;
    const std::string& client_host;
  };

  /// `context` outlives it. Every member of `stored` gets a fresh session from `now` on.
  ShareGroup(std::string id, const Context& context, const ShareState& stored, Instant now);

  /// The request is valid. A heartbeat that is refused changes nothing.
  void heartbeat(const Beat& beat, Effects& out);

  // These three require a group without members, except to complete or purge queues.
  /// Creates the group if it does not exist.
  void reset(const std::vector<QueueReset>& resets, Effects& out);
  /// Drops the queues of the topics, and returns one code for each topic.
  std::vector<protocol::ErrorCode> drop(const std::vector<TopicId>& topics, Effects& out);
  void remove(Effects& out);

  /// A partition has committed the order with that serial. on_time() soon records that.
  void confirm(const PartitionKey& key, int64_t serial, Instant now);
  /// The partitions without a queue that were added to the group's topics, or belong to an awaited
  /// topic.
  std::vector<std::pair<Topic, int32_t>> added_partitions() const;
  void open_added_partitions(Effects& out);
  /// Forgets the queues in those of `topics` that are unknown.
  void forget_topics(const std::set<TopicId>& topics, Effects& out);
  void on_time(Instant now, Effects& out);
  Instant next_deadline() const;
  /// Reverts a decision by its `undo` records. Restored members get a fresh session.
  void undo(const std::vector<Record>& undo, Instant now);

  const ShareState& state() const { return state_; }
  const ShareQueues& queues() const { return queues_; }
  int32_t epoch() const { return state_.epoch ? state_.epoch->epoch : 1; }
  std::string_view state_name() const { return state_.members.empty() ? "Empty" : "Stable"; }
  protocol::ShareGroupDescribeResponse::DescribedGroup describe() const;

 private:
  using Meta = protocol::ShareGroupMemberMetadataValue;
  using Current = protocol::ShareGroupCurrentMemberAssignmentValue;

  void emit(Record record, Effects& out);
  /// Returns the record that undoes `record`.
  Record apply(const Record& record);
  void store(const ShareQueues& queues, Effects& out);
  Meta meta_of(const std::string& member) const;
  Current current_of(const std::string& member) const;
  int32_t target_epoch() const {
    return state_.target_epoch ? state_.target_epoch->assignment_epoch : 1;
  }
  void restart_sessions(Instant now);
  ShareOptions options() const {
    return context_.topics.share_options(id_, context_.options.share);
  }
  protocol::ErrorCode identify(const Request& request) const;
  void remove_members(const std::vector<std::string>& ids, Effects& out);
  void renew_epoch(bool bump, Effects& out);
  void open_queues(Effects& out);
  std::set<TopicId> topics_of(const std::string& member) const;
  PartitionSet assignable() const;
  void assign_if_due(WallTime wall, Duration interval, Effects& out);
  void reconcile(const std::string& member, bool resubscribed, Effects& out);
  void record_confirmations(Instant now, Effects& out);

  const std::string id_;
  const Context& context_;
  ShareState state_;
  // These follow from `state_`.
  ShareQueues queues_;
  Subscriptions subscriptions_;
  // These are not recorded.
  std::map<std::string, Instant> session_ends_;
  std::set<std::pair<PartitionKey, int64_t>> confirmed_;  ///< With the serials of the orders.
  Instant confirmations_due_ = Instant::never();
  /// The version of the topics at the last look; -1 if the queues have changed since.
  int64_t seen_version_ = -1;
};

}  // namespace taffrail::group
