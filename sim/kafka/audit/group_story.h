// The story of one consumer group: its members after each entry of its coordinator's log, the
// offsets that were written, and the requests of its members.
#pragma once

#include <set>

#include "group/table.h"
#include "sim/kafka/audit/evidence.h"

namespace taffrail::sim {

using HeldPartitions = std::set<std::pair<TopicId, int32_t>>;

/// A member of either protocol.
struct StoredMember {
  int32_t epoch = 0;  ///< The generation, in a classic group.
  int32_t previous_epoch = -1;
  std::optional<std::string> instance;
  bool speaks_classic = true;
  Duration session_timeout;
  Duration rebalance_timeout;
  std::vector<std::string> topics;
  Slice assignment;  ///< In a classic group. The rest is for consumer groups.
  bool has_regex = false;
  HeldPartitions target;
  HeldPartitions assigned;
  HeldPartitions revoking;

  bool holds(const HeldPartitions::value_type& partition) const {
    return assigned.contains(partition) || revoking.contains(partition);
  }
  bool operator==(const StoredMember&) const = default;
};

struct Roster : Applied {
  bool is_classic = true;
  bool is_downgrade = false;  ///< This entry has turned a consumer group into a classic group.
  int32_t epoch = 0;          ///< The generation or the group epoch; 0 if the group does not exist.
  /// The epoch of the target assignment; none unless the coordinator has computed the assignment.
  std::optional<int32_t> target_epoch;
  std::optional<std::string> leader;
  std::map<std::string, StoredMember> members;

  const StoredMember* find(const std::string& member) const;
};

struct OffsetWrite {
  const LedgerBatch* batch = nullptr;
  std::optional<protocol::OffsetCommitValue> value;
};

/// A request that names a member.
struct Contact {
  enum class Kind : uint8_t { kJoin, kSync, kHeartbeat, kLeave, kCommit, kConsumerHeartbeat };
  Kind kind = Kind::kJoin;
  const Exchange* call = nullptr;
  std::string member;
  std::optional<std::string> instance;
  int32_t epoch = -1;
  std::optional<protocol::ErrorCode> code;  ///< None without a response.
  std::optional<HeldPartitions> owned = {};

  bool succeeded() const { return code == protocol::ErrorCode::kNone; }
};

struct GroupStory {
  std::string id;
  const Ledger* log = nullptr;
  std::vector<Roster> rosters{Roster{}};  ///< The first stands for the time before the group.
  std::map<group::TopicPartition, std::vector<OffsetWrite>> offsets;
  std::vector<Contact> contacts;  ///< In the order in which they were sent.
  /// The log has lost a record of the members, so its later records may fit no roster.
  bool has_lost_members = false;

  /// The position of the roster that holds once entry `index` is applied.
  size_t position_at(LogIndex index) const;
  std::span<const Roster> within(const Window& window) const;
  /// Whether a request with this identity may be accepted under `roster`. `call` is that request.
  bool admits(const Evidence& evidence, const Roster& roster, const Contact& contact) const;
};

using GroupStories = std::map<std::string, GroupStory>;

/// The stories refer to `evidence`.
GroupStories tell_stories(const Evidence& evidence);
HeldPartitions held_in(const auto& topics) {
  HeldPartitions held;
  for (const auto& topic : topics)
    for (const int32_t partition : topic.partitions) held.emplace(topic.topic_id, partition);
  return held;
}

/// Committed offsets: who may write and delete them, and what OffsetFetch reports.
Verdict check_offsets(const Evidence& evidence, const GroupStories& stories);
/// Epochs, assignments and fencing.
Verdict check_members(const Evidence& evidence, const GroupStories& stories);
/// Session and rebalance timeouts.
Verdict check_sessions(const Evidence& evidence, const GroupStory& story);

}  // namespace taffrail::sim
