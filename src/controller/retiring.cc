#include "controller/retiring.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/check.h"
#include "controller/deletion_settings.h"
#include "controller/features.h"
#include "controller/setting_keys.h"

namespace taffrail {
namespace {

const std::optional<std::string>& rack_of(const ClusterImage& image, BrokerId id) {
  static const std::optional<std::string> kNone;
  const BrokerRecord* broker = image.find_broker(id);
  return broker == nullptr ? kNone : broker->rack;
}

using Load = std::map<BrokerId, size_t>;

// The broker that takes the place of `from` among `brokers`; kNoBroker if none can.
BrokerId heir_of(const ClusterImage& image, const Load& load, const std::vector<BrokerId>& brokers,
                 BrokerId from) {
  std::set<std::string> racks;
  for (const BrokerId id : brokers)
    if (id != from && rack_of(image, id)) racks.insert(*rack_of(image, id));
  BrokerId best = kNoBroker;
  std::pair<bool, size_t> best_rank;
  for (const auto& [id, count] : load) {
    if (std::find(brokers.begin(), brokers.end(), id) != brokers.end()) continue;
    const std::pair<bool, size_t> rank{rack_of(image, id) && racks.contains(*rack_of(image, id)),
                                       count};
    if (best == kNoBroker || rank < best_rank) {
      best = id;
      best_rank = rank;
    }
  }
  return best;
}

// Other moves do not count against the limit: one that is stuck would hold up every retirement.
bool is_moving_off(const PartitionRecord& partition, const std::set<BrokerId>& leaving) {
  return std::ranges::any_of(partition.original, [&](const ReplicaId& replica) {
    return leaving.contains(replica.node) &&
           std::ranges::count(partition.replicas, replica.node, &ReplicaId::node) == 0;
  });
}

}  // namespace

RetiringStep next_retiring_step(const ClusterImage& image, const std::vector<BrokerId>& alive) {
  RetiringStep step;
  std::set<BrokerId> leaving;
  for (const auto& [id, configs] : image.settings().brokers)
    if (retirement_of(image, id) == Retirement::kReplicas) leaving.insert(id);
  if (leaving.empty()) return step;
  step.moves.for_retirement = feature_level(image, kFormatVersion) >= 3;

  Load load;
  for (const BrokerId id : alive)
    if (takes_replicas(image, id)) load[id] = 0;
  size_t moving = 0;
  for (const auto& [id, topic] : image.topics())
    for (const PartitionRecord& partition : topic.partitions) {
      moving += is_moving_off(partition, leaving) ? 1 : 0;
      for (const ReplicaId& replica : partition.replicas)
        if (const auto at = load.find(replica.node); at != load.end()) ++at->second;
    }
  for (const auto& [name, topic_id] : image.names()) {
    const TopicRecord& topic = *image.find_topic(topic_id);
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      std::vector<BrokerId> brokers;
      for (const ReplicaId& replica : topic.partitions[p].replicas) brokers.push_back(replica.node);
      bool moves = false;
      bool stuck = false;
      for (BrokerId& at : brokers) {
        if (!leaving.contains(at)) continue;
        const BrokerId heir = heir_of(image, load, brokers, at);
        stuck = stuck || heir == kNoBroker;
        if (heir == kNoBroker) continue;
        ++load[heir];
        at = heir;
        moves = true;
      }
      if (stuck && step.stuck++ == 0) step.first_stuck = fmt::format("{}-{}", name, p);
      // A running move to a leaving broker is redirected at once.
      if (!moves || (!topic.partitions[p].moving() && moving >= kRetiringMovesMax)) continue;
      moving += is_moving_off(topic.partitions[p], leaving) ? 0 : 1;
      step.moves.partitions.push_back({name, static_cast<int32_t>(p), std::move(brokers)});
    }
  }
  return step;
}

std::optional<std::string> why_it_cannot_retire(const ClusterImage& image, BrokerId broker,
                                                const ConfigMap& configs) {
  ClusterImage after = image;
  CHECK(after.apply(SetBrokerConfigs{broker, configs}, LogIndex(0)));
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
    else if (id != broker)
      retiring += fmt::format("{}{}", retiring.empty() ? "" : ", ", id.value);
  }
  const RetiringStep step = next_retiring_step(after, registered);
  if (staying > 0 && step.stuck == 0) return std::nullopt;
  const std::string why =
      staying == 0 ? "no remaining broker would accept replicas"
                   : fmt::format(
                         "{} partition(s), {} among them, have more replicas than the {} broker(s) "
                         "that would be left to take them",
                         step.stuck, step.first_stuck, staying);
  return fmt::format(
      "Broker {} cannot be decommissioned: {}. Add a broker first{}.", broker.value, why,
      retiring.empty() ? ""
                       : fmt::format(", or keep one of the brokers that are being drained ({}): "
                                     "`taffrail cluster drain {} --undo`",
                                     retiring, retiring.substr(0, retiring.find(','))));
}

}  // namespace taffrail
