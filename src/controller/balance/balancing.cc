#include "controller/balance/balancing.h"

#include <fmt/core.h>

#include <algorithm>

#include "controller/balance/required_moves.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"

namespace taffrail {

bool is_balancing_enabled(const ClusterImage& image, bool by_default) {
  const ConfigMap& set = image.cluster_configs();
  return set.contains(kBalanceConfig) ? is_config_true(set, kBalanceConfig) : by_default;
}

uint32_t balance_disk_percent(const ClusterImage& image) {
  const auto set = image.cluster_configs().find(kBalanceDiskConfig);
  return static_cast<uint32_t>(
      config_number(set != image.cluster_configs().end()
                        ? std::string_view(set->second)
                        : find_setting(broker_config_keys(), kBalanceDiskConfig)->default_value));
}

std::vector<RunningMove> all_moves(const MovesInProgress& moves) {
  std::vector<RunningMove> all = moves.of_balancer;
  all.insert(all.end(), moves.required.begin(), moves.required.end());
  all.insert(all.end(), moves.of_operators.begin(), moves.of_operators.end());
  return all;
}

MovesInProgress moves_in_progress(const ClusterImage& image) {
  MovesInProgress moves;
  for (const auto& [id, topic] : image.topics())
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const PartitionRecord& partition = topic.partitions[p];
      if (!partition.moving()) continue;
      RunningMove move{{id, static_cast<int32_t>(p)},
                       brokers_of(partition.original),
                       brokers_of(partition.replicas)};
      if (partition.by_balancer) {
        moves.of_balancer.push_back(std::move(move));
        continue;
      }
      if (moves.other.empty()) moves.other = fmt::format("{}-{}", topic.name, p);
      bool is_required = move.from.size() != move.to.size() &&
                         (topic.replication_factor > 0 || keeps_cluster_state(topic.name));
      for (const ReplicaId& old : partition.leaving) {
        const bool has_new_disk = std::ranges::count(move.to, old.node) > 0;
        if (has_new_disk) std::erase(move.from, old.node);
        is_required =
            is_required || has_new_disk || retirement_of(image, old.node) == Retirement::kReplicas;
      }
      (is_required ? moves.required : moves.of_operators).push_back(std::move(move));
    }
  return moves;
}

std::optional<std::string> why_balancing_pauses(const ClusterImage& image,
                                                const MovesInProgress& moves,
                                                const std::vector<BrokerId>& alive) {
  if (feature_level(image, kFormatVersion) < 3)
    return "not every broker is known to run version 0.3 or later";
  for (const auto& [id, broker] : image.brokers()) {
    if (is_controller_only(image, id)) continue;
    if (!std::ranges::binary_search(alive, id)) return fmt::format("broker {} is away", id.value);
    if (const Retirement retires = retirement_of(image, id); retires != Retirement::kNone)
      return fmt::format("broker {} is {}", id.value,
                         retires == Retirement::kLeaders ? "drained" : "being decommissioned");
  }
  if (!moves.other.empty())
    return fmt::format("another reassignment is in progress ({})", moves.other);
  return std::nullopt;
}

std::vector<BrokerId> brokers_of(const std::vector<ReplicaId>& replicas) {
  std::vector<BrokerId> brokers;
  for (const ReplicaId& replica : replicas) brokers.push_back(replica.node);
  return brokers;
}

std::vector<BrokerId> added_brokers(const std::vector<BrokerId>& from,
                                    const std::vector<BrokerId>& to) {
  std::vector<BrokerId> added;
  for (const BrokerId id : to)
    if (std::ranges::count(from, id) == 0) added.push_back(id);
  return added;
}

}  // namespace taffrail
