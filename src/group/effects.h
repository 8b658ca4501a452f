// The effects of a group decision: records to append, and responses to send once they commit.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "base/units.h"
#include "coordinator/callback.h"
#include "group/records.h"
#include "partition/producers/transactions.h"
#include "protocol/errors.h"
#include "protocol/messages/consumer_group_describe.h"
#include "protocol/messages/consumer_group_heartbeat.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/describe_groups.h"
#include "protocol/messages/describe_share_group_offsets.h"
#include "protocol/messages/heartbeat.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/leave_group.h"
#include "protocol/messages/share_group_describe.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "protocol/messages/streams_group_describe.h"
#include "protocol/messages/streams_group_heartbeat.h"
#include "protocol/messages/sync_group.h"

namespace taffrail::group {

using coordinator::Token;

/// The context of a request.
struct Call {
  Token token = 0;
  int16_t version = 0;
  Instant now;
  WallTime wall;
};

/// Whether an id in a request is empty or only white space.
inline bool is_blank(const std::string& id) {
  return id.find_first_not_of(" \t\r\n\f\v") == std::string::npos;
}

/// One code for each partition that was asked about, in that order.
struct OffsetsReply {
  /// Error of the whole; then `items` may be empty.
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
  std::vector<protocol::ErrorCode> items;
  bool operator==(const OffsetsReply&) const = default;
};

struct FetchReply {
  struct Item {
    TopicPartition at;
    std::optional<protocol::OffsetCommitValue> value;
    bool unstable = false;  ///< A transaction may still change it; then there is no value.
    bool operator==(const Item&) const = default;
  };
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
  std::vector<Item> items;
  bool operator==(const FetchReply&) const = default;
};

/// What the leader of a partition reports about one queue.
using QueueReport = protocol::DescribeShareGroupOffsetsResponse::Partition;

/// Queues of a share group, in the order of their keys.
struct QueuesReply {
  struct Item {
    PartitionKey key;
    bool is_open = false;  ///< Otherwise it is being opened, reset or dropped.
    bool is_dropping = false;
    QueueReport report = {};
    bool operator==(const Item&) const = default;
  };
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
  std::vector<Item> items;
  bool operator==(const QueuesReply&) const = default;
};

struct StreamsBeatReply : protocol::StreamsGroupHeartbeatResponse {
  /// The internal topics that the handler is to create, with the member's rights.
  std::vector<protocol::StreamsTopicInfo> missing_topics;
  bool operator==(const StreamsBeatReply&) const = default;
};

using Answer = std::variant<
    protocol::JoinGroupResponse, protocol::SyncGroupResponse, protocol::HeartbeatResponse,
    protocol::LeaveGroupResponse, OffsetsReply, FetchReply, protocol::DescribeGroupsResponse::Group,
    protocol::DeleteGroupsResponse::Deleted, protocol::ConsumerGroupHeartbeatResponse,
    protocol::ConsumerGroupDescribeResponse::DescribedGroup, StreamsBeatReply,
    protocol::StreamsGroupDescribeResponse::DescribedGroup, protocol::ShareGroupHeartbeatResponse,
    protocol::ShareGroupDescribeResponse::DescribedGroup, QueuesReply>;

struct Reply {
  Token to = 0;
  Answer answer;
};

/// Replaces the answer by an answer of the same type that holds only `error`.
void refuse(Answer& answer, protocol::ErrorCode error);
/// The error of the whole answer.
protocol::ErrorCode error_in(const Answer& answer);

/// A change of a group's members or state that its records do not explain. Only notes read it.
struct Change {
  enum class Kind : uint8_t {
    kJoined,
    kLeft,
    kSessionExpired,
    kMissedRebalance,
    kRestored,
    kReplaced,
    kRebalancing
  };
  Kind kind;
  std::string member = {};
};

/// The outcome of one decision about one group.
struct Effects {
  /// The step of a rebalance that `records` store. It is undone if they cannot be appended.
  enum class Step : uint8_t { kNone, kGeneration, kAssignment };

  std::string group;
  std::vector<Record> records;
  /// Sent when `records`, and all that this group had appended before, are committed.
  std::vector<Reply> replies;
  Step step = Step::kNone;
  /// A consumer group has applied `records` already. These records revert them, if they are applied
  /// in reverse order.
  std::vector<Record> undo;
  /// If set, `records` are offsets that this transaction stages.
  std::optional<TransactionRef> transaction = {};
  std::vector<Change> changes = {};
};

/// A decision about `group` that has no records or replies yet.
inline Effects effects_of(const std::string& group) {
  Effects out;
  out.group = group;
  return out;
}

}  // namespace taffrail::group
