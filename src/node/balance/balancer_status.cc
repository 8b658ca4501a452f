#include "node/balance/balancer_status.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "controller/balance/balance_step.h"
#include "controller/roles.h"

namespace taffrail {
namespace {

using MoveStatus = protocol::BalancingStatus::Move;
constexpr int32_t kWaitingMovesListed = 1000;

MoveStatus describe_running(const ClusterImage& image, const RunningMove& move,
                            const Usage& usage) {
  MoveStatus out{image.find_topic(move.key.topic)->name, move.key.partition, move.from, move.to};
  out.is_running = true;
  const std::vector<BrokerId> targets = added_brokers(move.from, move.to);
  out.goal = move.from == move.to ? "cancel" : targets.empty() ? "leaders" : "replicas";
  if (move.from.size() != move.to.size()) out.goal = name_of(BalanceGoal::kFactor);
  const PartitionUsage* known = usage.find(move.key);
  if (known == nullptr || !known->size) {
    out.total_bytes = targets.empty() ? 0 : -1;
    return out;
  }
  for (const BrokerId to : targets) {
    out.total_bytes += static_cast<int64_t>(*known->size);
    out.copied_bytes += static_cast<int64_t>(std::min(*known->size, known->size_on(to)));
  }
  return out;
}

}  // namespace

std::string partition_name_in(const ClusterImage& image, const PartitionKey& key) {
  if (const TopicRecord* topic = image.find_topic(key.topic))
    return fmt::format("{}-{}", topic->name, key.partition);
  for (const Removals* removals : {&image.removals(), &image.unsaved_removals()})
    if (const DeletedTopic* topic = removals->find(key.topic))
      return fmt::format("{}-{}", topic->name, key.partition);
  return fmt::format("partition {} of the topic with id {}", key.partition, key.topic.text());
}

protocol::BalancingStatus describe_plan(const ClusterImage& image, const BalancePlan& plan,
                                        const std::vector<RunningMove>& running,
                                        const Usage& usage) {
  std::map<BrokerId, protocol::BalancingStatus::Broker> brokers;
  for (const auto& [id, broker] : image.brokers())
    if (!is_controller_only(image, id)) brokers[id].broker_id = id;
  for (const auto& [id, topic] : image.topics())
    for (const PartitionRecord& partition : topic.partitions) {
      const auto& present = partition.moving() ? partition.original : partition.replicas;
      for (const ReplicaId& replica : present) ++brokers[replica.node].replicas;
      for (const ReplicaId& replica : partition.replicas) ++brokers[replica.node].planned_replicas;
      ++brokers[present.front().node].preferred_leaders;
      ++brokers[partition.replicas.front().node].planned_preferred_leaders;
    }

  protocol::BalancingStatus status;
  for (const RunningMove& move : running) {
    const MoveStatus& out = status.moves.emplace_back(describe_running(image, move, usage));
    ++status.running_moves;
    status.remaining_bytes += std::max<int64_t>(out.total_bytes - out.copied_bytes, 0);
  }
  for (const PlannedMove& move : plan.moves) {
    if (!is_still_planned(image, move)) continue;
    for (const BrokerId id : move.from) --brokers[id].planned_replicas;
    for (const BrokerId id : move.to) ++brokers[id].planned_replicas;
    --brokers[move.from.front()].planned_preferred_leaders;
    ++brokers[move.to.front()].planned_preferred_leaders;
    const auto bytes = static_cast<int64_t>(move.size * added_brokers(move.from, move.to).size());
    status.remaining_bytes += bytes;
    if (++status.waiting_moves > kWaitingMovesListed) continue;
    status.moves.push_back({image.find_topic(move.key.topic)->name, move.key.partition, move.from,
                            move.to, std::string(name_of(move.goal)), false, bytes});
  }
  for (auto& [id, broker] : brokers)
    if (broker.broker_id == id) status.brokers.push_back(std::move(broker));
  return status;
}

}  // namespace taffrail
