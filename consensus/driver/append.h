// The fibers that read logs for replicas elsewhere: up to three for each other node.
//
// One sends the entries that are not committed yet, which clients wait for and which are nearly
// always in memory. The second serves replicas that lack committed entries, so that its reads from
// the disk delay no commit. The third serves throttled learners, so that its pauses delay no
// voter. All wait while the link is full: Raft's window is per replica, and
// those of many replicas together exceed any queue. A fourth queue has no fiber: the relay empties
// it once in each of its intervals.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "consensus/driver/group.h"

namespace taffrail {

class AppendSenders {
 public:
  explicit AppendSenders(DriverState& driver) : driver_(driver) {}

  /// Queues the replica, so that a fiber sends it the entries that Raft::next_append() asks for.
  void want(const PartitionKey& key, const ReplicaId& to) { enqueue(key, to, Kind::kLive); }
  // As in RaftDriver.
  std::vector<BrokerId> relayed_nodes() const;
  bool take_relayed(Task& task, BrokerId node, ByteCount bytes, const RelaySink& sink);
  std::map<BrokerId, ByteCount> sent_bytes() const;

 private:
  /// A live sender reads uncommitted entries, and a catch-up sender committed ones.
  enum class Kind : uint8_t { kLive, kCatchUp, kThrottled, kRelayed };
  /// The replicas on one node that wait for a sender, in their order.
  struct Sender {
    std::deque<std::pair<PartitionKey, ReplicaId>> work;
    std::set<std::pair<PartitionKey, ReplicaId>> queued;
    WaitQueue wake;
    ByteCount sent_bytes = 0;
  };
  void enqueue(const PartitionKey& key, const ReplicaId& to, Kind kind);
  void run_sender(Task& task, BrokerId node, Kind kind, Sender& sender);
  /// The rate to which the replica's next request is limited, if any.
  std::optional<ByteCount> throttled_rate(const PartitionKey& key, const ReplicaId& to);
  Result<> send_throttled(Task& task, const PartitionKey& key, const ReplicaId& to);
  /// `budget` is the most bytes to send, and is replaced by the bytes that were sent. The kind
  /// kRelayed needs `sink`.
  bool send_next(Task& task, const PartitionKey& key, const ReplicaId& to, Kind kind,
                 ByteCount& budget, const RelaySink* sink = nullptr);
  /// False if the request belongs to another kind of sender, to which it is then passed.
  bool keeps(RaftGroupState& g, const Raft::AppendPlan& plan, Kind kind);

  DriverState& driver_;
  std::map<std::pair<BrokerId, Kind>, Sender> senders_;
};

}  // namespace taffrail
