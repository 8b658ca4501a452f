// A node that is stopped first passes its leaderships on, so that no client waits for an election.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "net/peer_channel.h"
#include "node/shard/shard.h"

namespace taffrail {

/// Spreads the leaderships that a shard gives up, so that the other brokers lead equally many of
/// its partitions. It is used without a wait.
class Successors {
 public:
  explicit Successors(BrokerContext& shard) : shard_(shard) {}
  /// As RaftGroup::hand_over.
  std::optional<ReplicaId> hand_over(RaftGroup& group, const std::function<bool(BrokerId)>& fit);

 private:
  BrokerContext& shard_;
  std::map<BrokerId, int64_t> led_;  ///< Counted at the first transfer.
};

/// Starts the transfer of each group that `shard` leads to one of the brokers in `staying`, and
/// keeps its replicas from campaigning. A group is skipped if those brokers are no majority of it,
/// because no successor could commit anything. Returns whether a transfer is still to be waited
/// for.
bool pass_on_leaderships(BrokerShard& shard, const std::vector<BrokerId>& staying);

/// Calls `pass_on(staying)` until it returns false, for five seconds at most. `staying` are those
/// of `others` that answer and are not stopping themselves.
void hand_over_before_stop(Task& task, Runtime& runtime, PeerChannel& peers,
                           std::vector<BrokerId> others,
                           const std::function<bool(const std::vector<BrokerId>&)>& pass_on);

}  // namespace taffrail
