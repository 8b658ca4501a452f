#include "sim/kafka/watches/retirement_watch.h"

#include <algorithm>

#include "controller/configs/setting_keys.h"
#include "controller/controller.h"

namespace taffrail::sim {

std::string RetirementWatch::find_waiting(const ClusterImage& image) const {
  const auto leaves = [&](const ReplicaId& replica) {
    return retirement_of(image, replica.node) == Retirement::kReplicas;
  };
  const auto has_heir = [&](const PartitionRecord& partition) {
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
      if (const BrokerId id = id_of_broker(i);
          cluster_.serving(i) && takes_replicas(image, id) &&
          std::ranges::count(partition.replicas, id, &ReplicaId::node) == 0)
        return true;
    return false;
  };
  const auto serves = [&](const ReplicaId& replica) {
    return cluster_.serving(static_cast<uint32_t>(replica.node.value) - 1);
  };
  std::string waiting;
  for (const auto& [id, topic] : image.topics()) {
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const PartitionRecord& partition = topic.partitions[p];
      if (!cluster_.leader_of({id, static_cast<int32_t>(p)})) continue;
      if (!partition.moving()) {
        if (std::ranges::any_of(partition.replicas, leaves) && has_heir(partition))
          waiting = fmt::format("{}-{}", topic.name, p);
      } else if (std::ranges::any_of(partition.original, leaves) &&
                 std::ranges::all_of(partition.replicas, serves)) {
        return {};
      }
    }
  }
  return waiting;
}

std::optional<Violation> RetirementWatch::check_now() {
  constexpr Duration kToBegin = 5_s;
  const std::optional<uint32_t> leader = cluster_.leader_of(kMetadataPartition);
  const std::string waiting =
      leader ? find_waiting(cluster_.node(*leader)->controller()->image()) : std::string();
  std::vector<bool> serving;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) serving.push_back(cluster_.serving(i));
  const Instant now = cluster_.world().now();
  if (waiting != waiting_ || serving != serving_) since_ = now;
  waiting_ = waiting;
  serving_ = std::move(serving);
  if (waiting.empty() || now - since_ <= kToBegin) return std::nullopt;
  return violated("stuck-decommission", "{} has not begun to move off its leaving broker in {} s",
                  waiting, kToBegin.ms() / 1000);
}

}  // namespace taffrail::sim
