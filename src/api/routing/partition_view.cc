#include "api/routing/partition_view.h"

#include <algorithm>
#include <tuple>

#include "api/common.h"
#include "base/check.h"
#include "controller/roles.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

PartitionView view_partition(BrokerContext& broker, const TopicRecord& topic, size_t partition,
                             const std::vector<BrokerId>& alive, const std::string& listener) {
  CHECK(partition < topic.partitions.size(), "only a partition that exists is described");
  PartitionView state;
  for (const ReplicaId& replica : topic.partitions[partition].everywhere()) {
    // The old disk of a broker and its new one.
    if (std::find(state.replicas.begin(), state.replicas.end(), replica.node) !=
        state.replicas.end())
      continue;
    state.replicas.push_back(replica.node);
    if (!std::binary_search(alive.begin(), alive.end(), replica.node))
      state.offline.push_back(replica.node);
  }
  const PartitionKey key{topic.id, static_cast<int32_t>(partition)};
  std::tie(state.leader, state.epoch) = leader_of(broker, key);
  if (const Leadership* known = broker.leaders().find(key)) {
    state.in_sync = known->in_sync;
    // The leader drops a silent replica from the ISR only after a delay. Hide dead brokers at once.
    std::erase_if(state.in_sync,
                  [&](BrokerId id) { return !std::binary_search(alive.begin(), alive.end(), id); });
  } else if (const BrokerId first = topic.partitions[partition].replicas.front().node;
             std::binary_search(alive.begin(), alive.end(), first)) {
    // No leader is known yet, so name the first replica, which campaigns first (first_leaders.h). A
    // client that arrives before the election gets NOT_LEADER_OR_FOLLOWER, which all clients retry.
    state.leader = first;
  }
  // A leader that this listener's clients cannot reach is none for them (KIP-103).
  if (state.leader != kNoBroker && !address_of(broker, state.leader, listener)) {
    state.leader = kNoBroker;
    state.error = ErrorCode::kListenerNotFound;
  } else if (state.leader == kNoBroker) {
    state.error = ErrorCode::kLeaderNotAvailable;
  }
  return state;
}

BrokerId controller_for_clients(BrokerContext& broker, const std::vector<BrokerId>& alive) {
  const BrokerId leader = broker.controller().leader();
  // Clients send requests to this node, so it must be a broker.
  if (is_controller_only(broker.controller().image(), leader)) return broker.id();
  return std::binary_search(alive.begin(), alive.end(), leader) ? leader : broker.id();
}

}  // namespace taffrail::handlers
