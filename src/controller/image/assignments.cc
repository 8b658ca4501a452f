#include "controller/image/assignments.h"

#include <algorithm>

#include "consensus/raft/configuration.h"
#include "controller/commands.h"

namespace taffrail {

bool well_placed(const PartitionKey& key, const std::vector<ReplicaId>& replicas,
                 const Brokers& brokers) {
  if (replicas.empty()) return false;
  std::vector<BrokerId> nodes;
  nodes.reserve(replicas.size());
  for (const ReplicaId& replica : replicas) {
    const auto it = brokers.find(replica.node);
    if (it == brokers.end() || it->second.replica_of(key) != replica) return false;
    nodes.push_back(replica.node);
  }
  std::sort(nodes.begin(), nodes.end());
  return std::adjacent_find(nodes.begin(), nodes.end()) == nodes.end();
}

bool well_placed(const TopicId& topic, size_t first, const std::vector<PartitionRecord>& partitions,
                 const Brokers& brokers) {
  for (size_t i = 0; i < partitions.size(); ++i)
    if (!well_placed({topic, static_cast<int32_t>(first + i)}, partitions[i].replicas, brokers))
      return false;
  return true;
}

void start_move(PartitionRecord& partition, std::vector<ReplicaId> to, LogIndex index) {
  const std::vector<ReplicaId> before = partition.everywhere();
  if (partition.founders.empty()) partition.founders = partition.replicas;
  if (partition.original.empty()) partition.original = partition.replicas;
  for (const ReplicaId& replica : to)
    if (!holds(before, replica)) partition.joined[replica] = index.value;
  partition.leaving.clear();
  for (const ReplicaId& replica : before)
    if (!holds(to, replica)) partition.leaving.push_back(replica);
  std::sort(partition.leaving.begin(), partition.leaving.end());
  partition.replicas = std::move(to);
  partition.revision = index.value;
  partition.by_balancer = false;
}

bool well_formed(const TopicRecord& topic, const Brokers& brokers) {
  return !topic.id.is_zero() && topic.id != kMetadataPartition.topic &&
         !bad_topic_name(topic.name) && !topic.partitions.empty() &&
         well_placed(topic.id, 0, topic.partitions, brokers);
}

void set_revision(std::vector<PartitionRecord>& partitions, size_t from, LogIndex index) {
  for (size_t i = from; i < partitions.size(); ++i) partitions[i].revision = index.value;
}

}  // namespace taffrail
