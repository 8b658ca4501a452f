// Sends and receives the heartbeats of a shard: one for all groups that it shares with a shard of
// another node (consensus/raft/heartbeat.h).
#pragma once

#include <map>
#include <set>

#include "consensus/driver/group.h"
#include "consensus/raft/heartbeat.h"

namespace taffrail {

class RaftHeartbeats {
 public:
  explicit RaftHeartbeats(DriverState& driver) : driver_(driver) {}

  /// The fiber that sends heartbeats.
  void run(Task& task);
  void on_message(const PeerIdentity& from, const Slice& body);
  /// Sends heartbeats to the group's members without waiting for the interval to end.
  void send_early_to_members(const RaftGroupState& g);
  void allow_differences() { differences_ = true; }

  // --- Changes of groups. ---

  void on_group_added(const RaftGroupState& g);
  void on_role_changed(const PartitionKey& key, Term term);
  /// Call when a group's members change, and when it is removed or put in quarantine.
  void relist(const PartitionKey& key);

  // --- Changes of nodes. ---

  void learn_shape(BrokerId node, NodeShape shape);
  void on_link_up(BrokerId node);
  void on_sender_gone(BrokerId node);
  /// This node, and the nodes to which it has a link.
  std::vector<BrokerId> connected_nodes() const;

  // --- Contact. ---

  /// Reports the heartbeats that concern the group to its Raft.
  void report_contacts(RaftGroupState& g, Instant now);
  struct Answered {
    Instant sent;        ///< When the answered heartbeat was sent.
    ReplicaId by;        ///< A node's new disk does not answer for its old one.
    bool whole = false;  ///< The peer had our list of led groups as of that heartbeat.
  };
  /// The newest response from `replica`'s disk. Null if there is none, or if it refused the group.
  const Answered* answer_of(const PartitionKey& group, const ReplicaId& replica) const;
  /// Waits until a response arrives or a role changes. Errors: kTimedOut, kCancelled.
  Result<> await_answer(Task& task, Instant deadline) { return answers_came_.wait(task, deadline); }

 private:
  /// One shard of another node.
  struct PeerShard {
    BrokerId node;
    ShardId shard;
    auto operator<=>(const PeerShard&) const = default;
  };
  PeerShard place_of(const PartitionKey& key, BrokerId node) const;
  void find_leader(RaftGroupState& g, Instant now);
  void wake();
  void send_early_to(BrokerId node);
  void update_lists();
  void send_heartbeat(const PeerShard& place, HeartbeatSender& sender);
  void send_body(uint8_t type, const PeerShard& to, std::string_view body);
  void on_answer(const PeerShard& place, const ReplicaId& by, const HeartbeatAnswer& answer);

  DriverState& driver_;
  std::map<BrokerId, NodeShape> shapes_;  ///< Last reported by each node.
  std::map<PeerShard, HeartbeatSender> senders_;
  std::map<PeerShard, HeartbeatReceiver> receivers_;
  std::map<PeerShard, std::string> answers_due_;  ///< Sent with the next heartbeat.
  std::map<PeerShard, Answered> answered_;
  std::map<PeerShard, std::set<PartitionKey>> refused_;
  std::map<PeerShard, uint64_t> incarnations_;
  /// Groups whose leadership or members changed since the last heartbeat.
  std::set<PartitionKey> changed_;
  std::set<PeerShard> early_;  ///< Their next heartbeat does not wait for the interval to end.
  bool differences_ = false;
  bool due_ = false;
  WaitQueue wake_;
  WaitQueue answers_came_;
};

}  // namespace taffrail
