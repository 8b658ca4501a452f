#include "sim/kafka/watches/leader_watch.h"

#include "controller/configs/setting_keys.h"
#include "controller/controller.h"
#include "partition/partition.h"

namespace taffrail::sim {

std::optional<Violation> find_unreturned_leader(SimCluster& cluster,
                                                const std::vector<uint32_t>& healed) {
  for (const uint32_t i : healed) {
    if (!cluster.serving(i)) continue;
    const Controller& controller = *cluster.node(i)->controller();
    const BrokerId id = id_of_broker(i);
    if (controller.leader() == kNoBroker || !takes_replicas(controller.image(), id)) continue;
    for (const Partition* partition : cluster.node(i)->partitions()) {
      const PartitionRecord* record = controller.image().find_partition(partition->key());
      const RaftGroup* group = partition->group();
      if (record == nullptr || group == nullptr || record->moving() || partition->is_leader() ||
          record->replicas.front() != group->raft().self())
        continue;
      // A disk counts as slow until its next write, which an idle cluster never makes.
      if (partition->log().disk_slow() || partition->log().disk_full() || !group->trouble().empty())
        continue;
      return violated("no-leader-return", "broker {} is preferred for {}-{}, and does not lead it",
                      id.value, partition->topic_name(), partition->key().partition);
    }
  }
  return std::nullopt;
}

bool is_led_by_preferred(const SimCluster& cluster, const PartitionKey& key) {
  const Controller* controller = cluster.newest_controller();
  const PartitionRecord* record = controller ? controller->image().find_partition(key) : nullptr;
  if (record == nullptr) return false;
  const RaftGroup* group =
      cluster.replica(static_cast<uint32_t>(record->replicas.front().node.value) - 1, key);
  return group != nullptr && group->role() == Role::kLeader;
}

}  // namespace taffrail::sim
