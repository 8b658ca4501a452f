#include "controller/balance/retiring.h"

#include <fmt/core.h>

#include "base/check.h"
#include "base/text/strings.h"
#include "controller/balance/balance_plan.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"

namespace taffrail {
namespace {

// A drain waits until the broker leads no partition that has another replica.
std::optional<std::string> why_it_cannot_drain(const ClusterImage& after, BrokerId broker) {
  for (const auto& [id, record] : after.brokers())
    if (takes_replicas(after, id)) return std::nullopt;
  for (const auto& [id, topic] : after.topics())
    for (const PartitionRecord& partition : topic.partitions)
      if (partition.replicas.size() > 1 &&
          std::ranges::count(partition.replicas, broker, &ReplicaId::node) > 0)
        return fmt::format(
            "Broker {} cannot be drained, because all other brokers are drained or decommissioned, "
            "and none would take its leaderships. Undo another drain first: "
            "`taffrail cluster drain ID --undo`.",
            broker.value);
  return std::nullopt;
}

}  // namespace

std::optional<std::string> why_it_cannot_retire(const ClusterImage& image, BrokerId broker,
                                                const ConfigMap& configs) {
  ClusterImage after = image;
  CHECK(after.apply(SetBrokerConfigs{broker, configs}, LogIndex(0)));
  if (retirement_of(after, broker) == Retirement::kLeaders && takes_replicas(image, broker))
    return why_it_cannot_drain(after, broker);
  if (retirement_of(after, broker) != Retirement::kReplicas ||
      retirement_of(image, broker) == Retirement::kReplicas)
    return std::nullopt;
  if (const auto loss = why_it_must_stay(after, broker)) return *loss + ".";
  std::vector<BrokerId> registered;
  std::string retiring;
  size_t staying = 0;
  for (const auto& [id, record] : image.brokers()) {
    registered.push_back(id);
    if (takes_replicas(after, id))
      ++staying;
    else if (id != broker && !is_controller_only(image, id))
      append_item(retiring, fmt::to_string(id.value));
  }
  const std::vector<PartitionKey> stuck =
      plan_required_moves(ClusterLayout::with_requirements(after, registered), {})
          .stuck[BalanceGoal::kDecommission];
  if (staying > 0 && stuck.empty()) return std::nullopt;
  const std::string why =
      staying == 0
          ? "no remaining broker would accept replicas"
          : fmt::format(
                "{} partition(s), {}-{} among them, have more replicas than the {} broker(s) "
                "that would be left to take them",
                stuck.size(), image.find_topic(stuck.front().topic)->name, stuck.front().partition,
                staying);
  return fmt::format(
      "Broker {} cannot be decommissioned: {}. Add a broker first{}.", broker.value, why,
      retiring.empty() ? ""
                       : fmt::format(", or keep one of the brokers that are being drained ({}): "
                                     "`taffrail cluster drain {} --undo`",
                                     retiring, retiring.substr(0, retiring.find(','))));
}

}  // namespace taffrail
