#include "api/routing/partition_view.h"

#include <algorithm>

#include "api/common.h"
#include "base/check.h"
#include "controller/roles.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

PartitionView view_partition(BrokerContext& broker, const TopicRecord& topic, size_t partition,
                             const std::vector<BrokerId>& alive, const std::string& listener) {
  CHECK(partition < topic.partitions.size(), "only a partition that exists is described");
  PartitionView state;
  const PartitionRecord& record = topic.partitions[partition];
  const auto is_dead = [&](BrokerId id) { return !std::ranges::binary_search(alive, id); };
  state.replicas.reserve(record.replicas.size() + record.leaving.size());
  for (const auto* replicas : {&record.replicas, &record.leaving})
    for (const ReplicaId& replica : *replicas) {
      // The old disk of a broker and its new one.
      if (std::ranges::count(state.replicas, replica.node) > 0) continue;
      state.replicas.push_back(replica.node);
      if (is_dead(replica.node)) state.offline.push_back(replica.node);
    }
  if (const Leadership* known =
          broker.leaders().find({topic.id, static_cast<int32_t>(partition)})) {
    if (!is_dead(known->leader)) {
      state.leader = known->leader;
      state.epoch = static_cast<int32_t>(known->epoch.value);
    }
    state.in_sync = known->in_sync;
    // The leader drops a silent replica from the ISR only after a delay. Hide dead brokers at once.
    std::erase_if(state.in_sync, is_dead);
  } else if (const BrokerId first = record.replicas.front().node; !is_dead(first)) {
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
