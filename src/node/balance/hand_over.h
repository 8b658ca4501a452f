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
  std::optional<ReplicaId> hand_over(RaftGroup& group, Urgency urgency,
                                     const std::function<bool(BrokerId)>& fit);

 private:
  BrokerContext& shard_;
  std::map<BrokerId, int64_t> led_;  ///< Counted at the first transfer.
};

/// Runs a function on each shard of the node, and returns whether it gave true on any.
using OnAnyShard = std::function<bool(std::function<bool(BrokerShard&)>)>;

/// Hands the node's leaderships to those of `others` that answer and are not stopping themselves.
/// A partition whose queues have running jobs follows when these end, or after `drain_max`. The
/// node waits for them even if the partition has no successor. The transfers take five seconds at
/// most. A leader that remains waits until all that it has acknowledged is committed, and tries
/// again.
void hand_over_before_stop(Task& task, Runtime& runtime, PeerChannel& peers,
                           const std::vector<BrokerId>& others, Duration drain_max,
                           const OnAnyShard& on_any_shard);

/// Answers whether this node accepts clients. Releases before 0.6 do not know the service.
inline constexpr std::string_view kServingService = "serving";
/// For a node that accepts no clients yet: hands the partitions that it leads to those of `others`
/// that do.
void hand_over_to_serving(Task& task, Runtime& runtime, PeerChannel& peers,
                          const std::vector<BrokerId>& others, const OnAnyShard& on_any_shard);

}  // namespace taffrail
