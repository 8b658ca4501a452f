#include "controller/balance/new_partitions.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/check.h"
#include "controller/balance/placement.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

bool is_alive(const DecisionContext& context, BrokerId id) {
  return std::binary_search(context.alive.begin(), context.alive.end(), id);
}

PartitionRecord partition_on(const std::vector<BrokerId>& brokers, const DecisionContext& context) {
  PartitionRecord partition;
  partition.revision = context.next_index.value;
  partition.replicas.reserve(brokers.size());
  for (const BrokerId id : brokers) partition.replicas.push_back({id, {}});
  return partition;
}

void add_to_loads(std::map<BrokerId, PlacementLoad>& loads,
                  const std::vector<PartitionRecord>& partitions) {
  for (const PartitionRecord& partition : partitions) {
    for (const ReplicaId& replica : partition.replicas) ++loads[replica.node].replicas;
    ++loads[partition.replicas.front().node].leaders;
  }
}

// A drain is temporary, and the replication factor of a new topic is not.
bool may_hold_replicas(const ClusterImage& image, BrokerId id) {
  return retirement_of(image, id) != Retirement::kReplicas && !is_controller_only(image, id);
}

bool is_drained(const ClusterImage& image, BrokerId id) {
  return retirement_of(image, id) == Retirement::kLeaders;
}

// It includes only as many drained brokers as the replicas and their live majority need, and
// prefers those that are alive, and then those in an unused rack.
std::vector<PlacementBroker> brokers_for(const ClusterImage& image, int16_t replicas,
                                         const DecisionContext& context) {
  std::vector<PlacementBroker> brokers;
  std::vector<PlacementBroker> drained;
  for (const auto& [id, broker] : image.brokers())
    if (may_hold_replicas(image, id))
      (is_drained(image, id) ? drained : brokers)
          .push_back({id, broker.rack, is_alive(context, id),
                      context.shards.contains(id) ? context.shards.at(id) : 1});
  const auto rank = [&](const PlacementBroker& broker) {
    return std::pair(!broker.alive,
                     std::ranges::count(brokers, broker.rack, &PlacementBroker::rack));
  };
  while (!drained.empty() &&
         (std::ssize(brokers) < replicas ||
          std::ranges::count(brokers, true, &PlacementBroker::alive) <= replicas / 2)) {
    const auto best = std::ranges::min_element(drained, {}, rank);
    brokers.push_back(*best);
    drained.erase(best);
  }
  std::ranges::sort(brokers, {}, &PlacementBroker::id);
  return brokers;
}

// Founders that are still starting.
std::ptrdiff_t founders_to_come(const ClusterImage& image, const QuorumView& quorum) {
  return std::count_if(quorum.members.begin(), quorum.members.end(),
                       [&](const QuorumView::Member& member) {
                         const BrokerId id = member.replica.node;
                         return member.voter && image.find_broker(id) == nullptr &&
                                !image.settings().unregistered.contains(id);
                       });
}

}  // namespace

void put_on_disks(const ClusterImage& image, const TopicId& topic, size_t first,
                  std::vector<PartitionRecord>& partitions) {
  for (size_t i = 0; i < partitions.size(); ++i) {
    for (ReplicaId& replica : partitions[i].replicas) {
      const BrokerRecord* broker = image.find_broker(replica.node);
      CHECK(broker != nullptr);
      replica = broker->replica_of({topic, static_cast<int32_t>(first + i)});
    }
  }
}

void record_manual_placement(const ClusterImage& image, const TopicId& topic,
                             std::vector<MetadataRecord>& records) {
  const TopicRecord* known = image.find_topic(topic);
  if (feature_level(image, kFormatVersion) >= 3 &&
      (known == nullptr || known->placement != TopicPlacement::kManual))
    records.push_back(SetPlacement{topic, TopicPlacement::kManual});
}

OrRefusal<std::vector<PartitionRecord>> place(const ClusterImage& image, int32_t count,
                                              int16_t replicas, const TopicRecord* extended,
                                              BrokerLoads& loads, const DecisionContext& context) {
  const auto refused = [replicas](const std::string& why) {
    return refuse(ErrorCode::kInvalidReplicationFactor,
                  fmt::format("Unable to replicate the partition {} time(s): {}", replicas, why));
  };
  std::vector<PlacementBroker> brokers = brokers_for(image, replicas, context);
  if (static_cast<size_t>(replicas) > brokers.size()) {
    const std::ptrdiff_t to_come = founders_to_come(image, context.quorum);
    const size_t retiring =
        image.brokers().size() - controller_only_nodes(image).size() - brokers.size();
    return refused(fmt::format(
        "The target replication factor of {} cannot be reached because only {} broker(s) are "
        "registered{}{}.",
        replicas, brokers.size(),
        retiring > 0 ? fmt::format(" and accept new replicas; {} more are leaving", retiring) : "",
        to_come > 0 ? fmt::format("; {} more are still starting", to_come) : ""));
  }
  const auto alive = std::ranges::count(brokers, true, &PlacementBroker::alive);
  if (const int needed = replicas / 2 + 1; alive < needed)
    return refused(
        fmt::format("Only {} broker(s) that accept new replicas are alive, but {} are required.",
                    alive, needed));
  // An unfit broker counts as away, so it gets only the replicas for which the others do not
  // suffice.
  const auto is_fit = [&](const PlacementBroker& broker) {
    return broker.alive && !is_drained(image, broker.id) &&
           std::ranges::count(context.unfit, broker.id) == 0;
  };
  if (std::ranges::count_if(brokers, is_fit) > replicas / 2)
    for (PlacementBroker& broker : brokers) broker.alive = is_fit(broker);
  if (!loads) {
    loads.emplace();
    for (const auto& [id, topic] : image.topics())
      if (topic.placement == TopicPlacement::kAutomatic) add_to_loads(*loads, topic.partitions);
  }
  std::map<BrokerId, PlacementLoad> in_topic;
  if (extended != nullptr) add_to_loads(in_topic, extended->partitions);
  for (PlacementBroker& broker : brokers) {
    broker.in_topic = in_topic[broker.id];
    broker.in_all = (*loads)[broker.id];
  }
  std::vector<PartitionRecord> out;
  out.reserve(static_cast<size_t>(count));
  for (auto& chosen : place_replicas(brokers, count, replicas, *context.random)) {
    if (is_drained(image, chosen.front()))
      std::stable_partition(chosen.begin(), chosen.end(), [&](BrokerId id) {
        return is_alive(context, id) && !is_drained(image, id);
      });
    out.push_back(partition_on(chosen, context));
  }
  if (extended == nullptr || extended->placement == TopicPlacement::kAutomatic)
    add_to_loads(*loads, out);
  return out;
}

OrRefusal<std::vector<PartitionRecord>> place_by_hand(
    const ClusterImage& image, std::span<const std::vector<BrokerId>> by_partition, size_t replicas,
    const DecisionContext& context) {
  constexpr auto kError = ErrorCode::kInvalidReplicaAssignment;
  std::vector<PartitionRecord> out;
  for (size_t p = 0; p < by_partition.size(); ++p) {
    const std::vector<BrokerId>& brokers = by_partition[p];
    if (brokers.empty())
      return refuse(kError, "The manual partition assignment includes an empty replica list.");
    std::set<BrokerId> seen;
    for (const BrokerId id : brokers) {
      if (!seen.insert(id).second)
        return refuse(
            kError,
            fmt::format("The manual partition assignment includes the broker {} more than once.",
                        id.value));
      if (const auto why = why_not_assignable(image, id)) return refuse(kError, *why);
    }
    if (replicas == 0) replicas = brokers.size();
    if (brokers.size() != replicas)
      return refuse(
          kError,
          fmt::format("The manual partition assignment includes a partition with {} replica(s), "
                      "but this is not consistent with previous partitions, which have {} "
                      "replica(s).",
                      brokers.size(), replicas));
    if (std::none_of(brokers.begin(), brokers.end(),
                     [&](BrokerId id) { return is_alive(context, id); }))
      return refuse(
          kError,
          fmt::format("None of the brokers specified in the manual partition assignment for "
                      "partition {} is alive.",
                      p));
    out.push_back(partition_on(brokers, context));
  }
  return out;
}

// The first broker of a new cluster serves before the others of its founders have registered: a
// topic that is made then shall not be the weakest for that.
int16_t replicas_by_default(const ClusterImage& image, const QuorumView& quorum, int16_t wanted) {
  const auto staying =
      std::count_if(image.brokers().begin(), image.brokers().end(),
                    [&](const auto& broker) { return may_hold_replicas(image, broker.first); }) +
      founders_to_come(image, quorum);
  return static_cast<int16_t>(
      std::clamp<std::ptrdiff_t>(wanted, 1, std::max<std::ptrdiff_t>(staying, 1)));
}

}  // namespace taffrail
