// The driver's part for replicas in doubt, whose logs may have lost their ends
// (consensus/raft/doubt.h).
#pragma once

#include <map>
#include <set>

#include "consensus/driver/group.h"
#include "consensus/raft/wire.h"

namespace taffrail {

/// How long a start waits for other nodes before it logs an error or acts on --unclean.
inline constexpr Duration kOthersStartWithin = 10_s;

class RaftDoubts {
 public:
  explicit RaftDoubts(DriverState& driver) : driver_(driver) {}

  void begin(RaftGroupState& g, std::optional<StoredMembers> stored, Effects& effects);
  /// Carries out effect::DoubtEnded.
  void end(RaftGroupState& g);
  void on_group_removed(const PartitionKey& key) { doubtful_.erase(key); }
  /// Gives Raft the current assignment of the group's replicas.
  void update_assignment(RaftGroupState& g);
  /// Describes a doubt or a lost majority for an operator. Empty if there is neither.
  std::string trouble(RaftGroupState& g);
  /// The fiber that logs an error if replicas still wait some time after the start.
  void run(Task& task);

  // --- Polls, which brokers before version 0.3 know only as a TailQuery. ---

  void send_poll(const PartitionKey& group, const ReplicaId& to, const Poll& poll);
  /// Turns an earlier version's answer into a PollAnswer. False if the message is to be dropped.
  bool translate_poll(const PeerIdentity& from, RaftEnvelope& envelope);
  /// Call when the node may have restarted with another version.
  void forget_version(BrokerId node) { answers_polls_.erase(node); }

 private:
  DriverState& driver_;
  std::set<PartitionKey> doubtful_;
  WaitQueue wake_;
  /// Whether a node answers a Poll, or only a TailQuery; absent while unknown.
  std::map<BrokerId, bool> answers_polls_;
};

}  // namespace taffrail
