#include "controller/balance/required_moves.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"
#include "controller/balance/balancing.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"
#include "security/identity.h"

namespace taffrail {

bool keeps_cluster_state(std::string_view topic) {
  return is_internal_topic(topic) || topic == security::kSchemasTopic;
}

// Topics keep their size during a rolling upgrade.
Requirements::Requirements(const ClusterImage& image)
    : image_(image), resizes_(feature_level(image, kFormatVersion) >= kOperationsFormatLevel) {
  for (const auto& [id, broker] : image.brokers()) {
    if (retirement_of(image, id) == Retirement::kReplicas)
      leaving_.insert(id);
    else if (!is_controller_only(image, id))
      ++staying_;
    if (takes_replicas(image, id)) ++accepting_;
  }
}

size_t Requirements::wanted_replicas(const TopicRecord& topic,
                                     const PartitionRecord& partition) const {
  if (topic.replication_factor > 0) return static_cast<size_t>(topic.replication_factor);
  constexpr auto kWanted = static_cast<size_t>(kInternalReplicas);
  const size_t present = partition.replicas.size();
  if (!resizes_ || topic.placement == TopicPlacement::kManual || present > kWanted ||
      !keeps_cluster_state(topic.name))
    return present;
  return accepting_ >= kWanted ? kWanted : std::clamp<size_t>(staying_, 1, present);
}

bool Requirements::has_leaving(const PartitionRecord& partition) const {
  return std::ranges::any_of(partition.replicas,
                             [this](const ReplicaId& replica) { return is_leaving(replica.node); });
}

bool Requirements::are_met() const {
  for (const auto& [id, topic] : image_.topics()) {
    if (leaving_.empty() && topic.replication_factor == 0 && !keeps_cluster_state(topic.name))
      continue;
    for (const PartitionRecord& partition : topic.partitions)
      if (has_leaving(partition) || partition.replicas.size() != wanted_replicas(topic, partition))
        return false;
  }
  return true;
}

bool Requirements::are_served_by(const PartitionKey& key, const std::vector<BrokerId>& to) const {
  const PartitionRecord& partition = *image_.find_partition(key);
  const std::vector<BrokerId> present = brokers_of(partition.replicas);
  const size_t wanted = wanted_replicas(*image_.find_topic(key.topic), partition);
  if (!std::ranges::all_of(added_brokers(present, to),
                           [this](BrokerId id) { return takes_replicas(image_, id); }))
    return false;
  // The move of a decommission may be given another target.
  const std::vector<BrokerId> original = brokers_of(partition.original);
  const bool redirects =
      std::ranges::any_of(original, [this](BrokerId id) { return is_leaving(id); });
  if (!has_leaving(partition) && !redirects)
    return !partition.moving() && present.size() != wanted && to.size() == wanted;
  const auto is_removed_rightly = [&](BrokerId id) {
    return is_leaving(id) || std::ranges::count(to, id) > 0 ||
           (redirects && std::ranges::count(original, id) == 0);
  };
  return std::ranges::all_of(present, is_removed_rightly) &&
         !std::ranges::is_permutation(present, to) && to.size() <= present.size() &&
         to.size() >= std::min(wanted, present.size());
}

std::optional<std::string> why_factor_is_refused(const ClusterImage& image,
                                                 const TopicRecord& topic, int16_t factor) {
  if (feature_level(image, kFormatVersion) < kOperationsFormatLevel)
    return "The number of replicas can be changed once every broker runs version 0.5 or later.";
  const auto brokers = std::ranges::count_if(
      image.brokers(), [&](const auto& broker) { return takes_replicas(image, broker.first); });
  const auto grows = [&](const PartitionRecord& p) { return std::ssize(p.replicas) < factor; };
  if (factor <= brokers || std::ranges::none_of(topic.partitions, grows)) return std::nullopt;
  return fmt::format(
      "The topic cannot have {} replicas, because only {} broker(s) accept replicas.", factor,
      brokers);
}

}  // namespace taffrail
