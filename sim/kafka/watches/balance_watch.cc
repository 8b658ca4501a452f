#include "sim/kafka/watches/balance_watch.h"

#include <algorithm>

#include "controller/configs/features.h"
#include "controller/controller.h"
#include "controller/roles.h"

namespace taffrail::sim {

BalanceWatch::BalanceWatch(SimCluster& cluster)
    : cluster_(cluster), other_on_step_(cluster.on_step) {
  cluster_.on_step = [this](const PartitionKey& key, const RaftSent* sent) {
    if (other_on_step_) other_on_step_(key, sent);
    on_step(key);
  };
  cluster_.on_metadata = [this](uint32_t broker, const Entry* entry) {
    if (entry == nullptr || entry->meta.index <= judged_ || cluster_.node(broker) == nullptr)
      return;
    judged_ = entry->meta.index;
    if (entry->meta.kind == EntryKind::kCommand)
      on_entry(cluster_.node(broker)->controller()->image(), *entry);
  };
}

BalanceWatch::~BalanceWatch() {
  cluster_.on_step = other_on_step_;
  cluster_.on_metadata = nullptr;
}

void BalanceWatch::blame(Violation violation, const PartitionKey& key) {
  if (wrong_) return;
  wrong_ = std::move(violation).about(subject::log(key.text()));
  wrong_->at = cluster_.world().now();
}

void BalanceWatch::on_step(const PartitionKey& key) {
  const auto move = moves_.find(key);
  if (move == moves_.end() && key != kMetadataPartition) return;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    const RaftGroup* group = cluster_.replica(i, key);
    if (group == nullptr) continue;
    const Raft& raft = group->raft();
    if (key == kMetadataPartition) {
      metadata_end_ = std::max(metadata_end_, raft.log().last().index);
      continue;
    }
    Move& m = move->second;
    m.durable[raft.self()] =
        std::max({m.durable[raft.self()], raft.durable(), group->log().durable_index()});
    const Configuration& members = raft.configuration();
    if (members.revision == m.record.revision && !members.joint() &&
        members.voters == sorted_replicas(m.record.replicas))
      m.last_membership = std::min(m.last_membership.value_or(LogIndex(INT64_MAX)),
                                   raft.log().configuration_index());
  }
}

void BalanceWatch::on_entry(const ClusterImage& image, const Entry& entry) {
  if (feature_level(image, kFormatVersion) < 3)
    for (const auto& [id, topic] : image.topics()) old_topics_.insert(id);
  for (const MetadataRecord& record :
       decode_records(entry.payload).value_or(std::vector<MetadataRecord>())) {
    if (const auto* end = std::get_if<FinishMove>(&record))
      judge_end(image, {end->topic, end->partition});
    const auto* start = std::get_if<MovePartition>(&record);
    if (start == nullptr) continue;
    const PartitionKey key{start->topic, start->partition};
    moves_.erase(key);
    if (!start->by_balancer) continue;
    const PartitionRecord& now = *image.find_partition(key);
    const bool is_cancelled =
        std::ranges::equal(now.replicas, now.original, {}, &ReplicaId::node, &ReplicaId::node);
    moves_[key] = {now, is_cancelled};
    if (is_cancelled)
      ++reached["balancer moves cancelled"];
    else
      judge_start(image, key, entry.meta.index);
  }
}

void BalanceWatch::judge_start(const ClusterImage& image, const PartitionKey& key, LogIndex index) {
  const TopicRecord& topic = *image.find_topic(key.topic);
  const PartitionRecord& record = *image.find_partition(key);
  if (topic.name == manual_topic ||
      (old_topics_.contains(topic.id) && !allowed_.contains(topic.name)))
    blame(violated("balance-unasked", "the balancer moves {}, which {} placed manually", key.text(),
                   topic.name == manual_topic ? "was" : "may have been"),
          key);
  for (const auto& [i, absence] : absences_)
    if (absence.noticed_after && index > *absence.noticed_after &&
        !cluster_.world().up(cluster_.broker(i)) &&
        cluster_.world().incarnation(cluster_.broker(i)) == absence.life &&
        image.find_broker(id_of_broker(i)) != nullptr &&
        !is_controller_only(image, id_of_broker(i)))
      blame(violated("balance-while-away", "the balancer moves {} while broker {} is down",
                     key.text(), i + 1),
            key);
  if (broker_without_space) {
    const BrokerId full = id_of_broker(*broker_without_space);
    if (std::ranges::count(record.replicas, full, &ReplicaId::node) >
        std::ranges::count(record.original, full, &ReplicaId::node))
      blame(violated("balance-fills-disk", "the balancer moves {} to broker {}, which has no space",
                     key.text(), full.value),
            key);
  }
  const auto racks_of = [&](const std::vector<ReplicaId>& replicas) {
    std::set<std::optional<std::string>> racks;
    for (const ReplicaId& replica : replicas) racks.insert(image.find_broker(replica.node)->rack);
    return racks.size();
  };
  if (racks_of(record.replicas) < racks_of(record.original))
    blame(violated("balance-racks", "the balancer moves {} from {} racks to {}", key.text(),
                   racks_of(record.original), racks_of(record.replicas)),
          key);
  if (racks_of(record.replicas) > racks_of(record.original)) ++reached["racks repaired"];
}

// The replicas that leave are deleted now. They hold nothing after the last membership.
void BalanceWatch::judge_end(const ClusterImage& image, const PartitionKey& key) {
  const auto found = moves_.find(key);
  if (found == moves_.end()) return;
  Move move = std::move(found->second);
  moves_.erase(found);
  if (image.find_partition(key)->revision != move.record.revision) return;
  if (!move.is_cancelled)
    ++reached[move.record.leaving.empty() ? "leaders balanced" : "replicas balanced"];
  // The operator of a decommission wants the replica gone. It may have been withdrawn since.
  if (move.record.leaving.empty() || has_retirements) return;
  for (const ReplicaId& replica : move.record.replicas)
    if (!move.last_membership || move.durable[replica] < *move.last_membership)
      blame(violated("I-M9 balancing keeps copies",
                     "the old replicas of {} are deleted, although broker {} has held only {} "
                     "entries, and the membership changed at entry {}",
                     key.text(), replica.node.value, move.durable[replica].value,
                     move.last_membership.value_or(LogIndex(-1)).value),
            key);
}

std::optional<Violation> BalanceWatch::check_now() {
  World& world = cluster_.world();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    const NodeId node = cluster_.broker(i);
    if (world.up(node) || (absences_.contains(i) && absences_[i].life != world.incarnation(node)))
      absences_.erase(i);
    if (world.up(node)) continue;
    Absence& absence = absences_.try_emplace(i, world.now(), world.incarnation(node)).first->second;
    if (absence.noticed_after || world.now() < absence.since + 500_ms) continue;
    bool is_noticed = true;
    for (uint32_t other = 0; other < cluster_.broker_count(); ++other)
      if (cluster_.serving(other))
        is_noticed =
            is_noticed && std::ranges::count(cluster_.node(other)->context().alive_brokers(),
                                             id_of_broker(i)) == 0;
    if (is_noticed) absence.noticed_after = metadata_end_;
  }
  return wrong_;
}

std::optional<Violation> find_imbalance(const ClusterImage& image) {
  std::map<std::optional<std::string>, std::vector<BrokerId>> racks;
  for (const auto& [id, broker] : image.brokers())
    if (!is_controller_only(broker)) racks[broker.rack].push_back(id);
  for (const auto& [id, topic] : image.topics()) {
    if (topic.placement != TopicPlacement::kAutomatic) continue;
    std::map<BrokerId, int> counts;
    for (const PartitionRecord& partition : topic.partitions) {
      std::set<std::optional<std::string>> used;
      for (const ReplicaId& replica : partition.replicas) {
        ++counts[replica.node];
        used.insert(image.find_broker(replica.node)->rack);
      }
      if (used.size() < std::min(racks.size(), partition.replicas.size()))
        return violated("unbalanced", "a partition of {} is in only {} racks", topic.name,
                        used.size());
    }
    // Within a rack, any replica may move.
    for (const auto& [rack, brokers] : racks) {
      const auto [fewest, most] =
          std::ranges::minmax(brokers, {}, [&](BrokerId broker) { return counts[broker]; });
      if (counts[most] - counts[fewest] > 1)
        return violated("unbalanced", "broker {} has {} replicas of {}, and broker {} has {}",
                        most.value, counts[most], topic.name, fewest.value, counts[fewest]);
    }
  }
  return std::nullopt;
}

}  // namespace taffrail::sim
