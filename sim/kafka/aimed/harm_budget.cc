#include "sim/kafka/aimed/harm_budget.h"

#include <algorithm>

#include "controller/controller.h"
#include "partition/partition.h"

namespace taffrail::sim {

void HarmBudget::look() {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    if (const RaftGroup* metadata = cluster_.replica(i, kMetadataPartition)) look_at(i, *metadata);
    for (const Partition* partition : cluster_.node(i)->partitions())
      if (partition->group() != nullptr) look_at(i, *partition->group());
  }
}

void HarmBudget::look_at(uint32_t broker, const RaftGroup& replica) {
  members_[replica.key()][broker] = replica.configuration();
  const auto damage = damage_.find(broker);
  if (damage == damage_.end() ||
      cluster_.world().incarnation(cluster_.broker(broker)) == damage->second.incarnation)
    return;
  const Log& log = replica.log();
  // The log knows of a damaged snapshot only after a scrub. At a start, the partition finds it.
  const Partition* partition = cluster_.node(broker)->find_partition(replica.key());
  const bool has_snapshot =
      !log.snapshot().damaged() && (partition == nullptr || !partition->awaits_producer_table());
  const bool whole = !log.promise().possibly_longer() && log.holes().empty() && has_snapshot;
  if (whole && replica.trouble().empty() && log.durable_index() >= log.last_index())
    damage->second.recovered.insert(replica.key());
}

bool HarmBudget::is_harmed(const PartitionKey& key, const ReplicaId& replica) const {
  const auto broker = static_cast<uint32_t>(replica.node.value) - 1;
  if (const RaftGroup* open = cluster_.replica(broker, key);
      open && open->log().promise().possibly_longer())
    return true;
  const auto damage = damage_.find(broker);
  return lost_.contains(replica) ||
         (damage != damage_.end() &&
          (damage->second.lasting || !damage->second.recovered.contains(key)));
}

// The halves of a joint membership count each by itself, and so do both ends of a move.
std::vector<std::vector<ReplicaId>> HarmBudget::memberships(const PartitionKey& key,
                                                            const PartitionRecord* assigned) {
  std::vector<std::vector<ReplicaId>> all;
  if (assigned != nullptr) all = {assigned->replicas, assigned->original};
  for (const auto& [broker, members] : members_[key]) {
    if (cluster_.serving(broker) && cluster_.replica(broker, key) == nullptr) continue;
    all.push_back(members.voters);
    all.push_back(members.old_voters);
  }
  return all;
}

bool HarmBudget::allows(uint32_t broker, Harm harm) {
  const Controller* controller = cluster_.newest_controller();
  if (controller == nullptr) return false;
  look();
  const BrokerId victim = id_of_broker(broker);
  const auto survived = [&](const PartitionKey& key, const PartitionRecord* assigned) {
    return std::ranges::all_of(memberships(key, assigned), [&](const auto& voters) {
      size_t harmed = 0;
      size_t lost = 0;
      for (const ReplicaId& voter : voters) {
        harmed += voter.node == victim || is_harmed(key, voter) ? 1 : 0;
        lost += (voter.node == victim && harm == Harm::kLoss) || lost_.contains(voter) ? 1 : 0;
      }
      return voters.empty() || survives(voters.size(), harmed, lost);
    });
  };
  for (const auto& [id, topic] : controller->image().topics())
    for (int32_t p = 0; const PartitionRecord& assigned : topic.partitions)
      if (!survived({id, p++}, &assigned)) return false;
  return survived(kMetadataPartition, nullptr);
}

void HarmBudget::harmed(uint32_t broker, Harm harm) {
  Damage& damage = damage_[broker];
  damage = {cluster_.world().incarnation(cluster_.broker(broker)),
            damage.lasting || harm == Harm::kLasting,
            {}};
  if (harm != Harm::kLoss) return;
  const BrokerRecord* record =
      cluster_.node(broker)->controller()->image().find_broker(id_of_broker(broker));
  for (uint32_t d = 0; record != nullptr && d < record->directories(); ++d)
    lost_.insert(record->replica_in(d));
}

}  // namespace taffrail::sim
