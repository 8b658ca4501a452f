#include "sim/kafka/checkers/loss_ledger.h"

#include <algorithm>

#include "api/trash.h"
#include "client/consumer/fetched.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "partition/command.h"
#include "sim/kafka/checkers/on_medium.h"
#include "sim/kafka/checkers/stored_logs.h"
#include "sim/kafka/workloads/workload.h"

namespace taffrail::sim {
namespace {

uint32_t machine_of(const ReplicaId& replica) {
  return static_cast<uint32_t>(replica.node.value) - 1;
}

StoredLogs logs_of_broker(SimCluster& cluster, uint32_t broker) {
  StoredLogs logs;
  const NodeId node = cluster.broker(broker);
  for (uint32_t d = 0; d < cluster.world().disk_count(node); ++d)
    logs.merge(read_stored_logs(cluster.world().disk(node, d).image()));
  return logs;
}

InodeRef root_of_disk(SimCluster& cluster, uint32_t broker, const PartitionKey& key) {
  return disk_of_log(cluster, broker, key).image().parent_of("file").value().first;
}

bool calls_stray(SimCluster& cluster, uint32_t broker, const PartitionKey& key) {
  return std::ranges::any_of(cluster.node(broker)->shards(), [&](BrokerShard* shard) {
    return std::ranges::count(shard->trash().strays(), key) > 0;
  });
}

bool may_delete(const Entry& entry) {
  if (entry.meta.kind != EntryKind::kCommand) return false;
  const auto command = PartitionCommand::decode(entry.payload);
  return !command || command->kind != PartitionCommand::Kind::kBeginTransaction;
}

History::Loss loss_of_entries(const HistoryKey& at, const std::vector<Entry>& entries) {
  History::Loss loss{.at = at};
  for (const Entry& entry : entries) {
    loss.has_command = loss.has_command || may_delete(entry);
    if (entry.meta.kind != EntryKind::kBatch) continue;
    const auto batch = client::read_fetched(entry.payload, entry.meta.base_offset, {}).value();
    for (const client::ConsumedRecord& record : batch.records)
      loss.records[record.offset] = id_of(record);
  }
  return loss;
}

}  // namespace

// A sole voter asks its learners, so their disks count too.
std::set<uint32_t> LossLedger::eligible(const Configuration& members) const {
  std::set<uint32_t> brokers;
  for (const ReplicaId& voter : members.voters) brokers.insert(machine_of(voter));
  for (const ReplicaId& voter : members.old_voters) brokers.insert(machine_of(voter));
  if (brokers.size() == 1)
    for (const ReplicaId& learner : members.learners) brokers.insert(machine_of(learner));
  std::erase_if(brokers, [this](uint32_t broker) { return written_off_.contains(broker); });
  return brokers;
}

void LossLedger::survey() {
  if (!is_open()) return;
  const auto is_exposed = [this](const ReplicaId& r) { return exposed_.contains(machine_of(r)); };
  const auto is_absent = [this](const ReplicaId& r) {
    return written_off_.contains(machine_of(r));
  };
  const auto may_lose = [&](const std::vector<ReplicaId>& voters) {
    return std::ranges::count_if(voters, is_exposed) * 2 > std::ssize(voters) ||
           std::ranges::any_of(voters, is_absent);
  };
  std::map<uint32_t, StoredLogs> disks;
  for (const auto& [key, group] : committed()) {
    if (!may_lose(group.members->voters) && !may_lose(group.members->old_voters)) continue;
    if (const auto topic = topics_.find(key.topic); topic != topics_.end() && topic->second.deleted)
      continue;
    std::vector<const StoredLog*> copies;
    for (const uint32_t broker : eligible(*group.members)) {
      if (!disks.contains(broker)) disks[broker] = logs_of_broker(cluster_, broker);
      copies.push_back(&disks[broker][key]);
    }
    survey_group(key, *group.log, copies);
  }
}

void LossLedger::survey_group(const PartitionKey& key, const LogView& log,
                              const std::vector<const StoredLog*>& copies) {
  Group& group = groups_[key];
  std::vector<const StoredLog*> going_on = copies;
  std::erase_if(going_on, [](const StoredLog* copy) { return !copy->state; });
  if (going_on.empty() && key == kMetadataPartition) is_cluster_lost_ = true;
  if (!going_on.empty() && std::ranges::none_of(going_on, &StoredLog::has_front)) {
    // Each record of the metadata depends on all earlier ones.
    if (key == kMetadataPartition) going_on.clear();
    group.front_lost = true;
  }
  // A log that ends before another one begins cannot give that one the state of its deleted
  // entries.
  const auto lacks_front = [&](const StoredLog* copy) {
    return !copy->has_front() && std::ranges::none_of(going_on, [&](const StoredLog* other) {
      return other->has_front() && other->has(copy->state->prefix.index, std::nullopt);
    });
  };
  std::vector<const StoredLog*> with_front = going_on;
  if (std::erase_if(with_front, lacks_front) > 0) {
    group.front_lost = true;
    if (key == kMetadataPartition) going_on = with_front;
  }
  for (LogIndex index(1); index <= log.last().index; ++index) {
    const auto has = [&](const StoredLog* copy) { return copy->has(index, log.term_at(index)); };
    std::erase_if(going_on,
                  [&](const StoredLog* copy) { return copy->ends_without(index) && !has(copy); });
    if (std::ranges::any_of(going_on, has)) continue;
    group.missed.insert(index);
    if (!going_on.empty()) group.holes.insert(index);
  }
}

void LossLedger::note_topics(uint32_t broker, bool is_snapshot) {
  const Controller& controller = *cluster_.node(broker)->controller();
  const LogIndex entry = controller.applied();
  if (entry <= topics_noted_) return;
  const ClusterImage& image = controller.image();
  // The metadata gives up a hole by a snapshot that lacks all entries from there on.
  if (is_snapshot && has_gaps(kMetadataPartition)) {
    const std::set<LogIndex>& missed = groups_.at(kMetadataPartition).missed;
    LogIndex kept;
    bool lacks_topic = false;
    for (const auto& [id, topic] : topics_) {
      if (image.find_topic(id) != nullptr)
        kept = std::max(kept, topic.created);
      else
        lacks_topic = lacks_topic || (!topic.deleted && !topic.forgotten);
    }
    if (const auto from = missed.upper_bound(kept); lacks_topic && from != missed.end())
      give_up(kMetadataPartition, *from, entry);
  }
  topics_noted_ = entry;
  for (const auto& [id, topic] : image.topics())
    if (!topics_.contains(id)) topics_[id] = {topic.name, entry};
  for (auto& [id, topic] : topics_)
    if (!topic.forgotten) topic.deleted = image.find_topic(id) == nullptr;
}

bool LossLedger::give_up(const PartitionKey& key, LogIndex from, LogIndex last) {
  if (!has_missed(key, from)) return false;
  Group& group = groups_.at(key);
  group.missed.erase(group.missed.find(from), group.missed.end());
  group.holes.erase(group.holes.lower_bound(from), group.holes.end());
  given_up_ += static_cast<uint64_t>(last - from + 1);
  End& end = group.ends.emplace_back(End{cluster_.world().now(), {}, {}});
  if (key == kMetadataPartition) {
    forget_topics(from);
    return true;
  }
  AppliedLog& log = applied_[key];
  for (auto lost = log.lower_bound(from); lost != log.end(); lost = log.erase(lost))
    end.entries.push_back(lost->second);
  if (!log.empty()) end.from = log.rbegin()->second.meta.next_offset();
  return true;
}

void LossLedger::forget_topics(LogIndex from) {
  topics_noted_ = std::min(topics_noted_, from - 1);
  for (auto& [id, topic] : topics_)
    if (topic.created >= from && !topic.forgotten) topic.forgotten = cluster_.world().now();
  for (uint32_t broker = 0; broker < cluster_.broker_count(); ++broker)
    for (const auto& [key, log] : logs_of_broker(cluster_, broker))
      if (const auto topic = topics_.find(key.topic);
          topic != topics_.end() && topic->second.forgotten && !topic->second.deleted && log.state)
        strays_[{key, broker}] = root_of_disk(cluster_, broker, key);
}

std::optional<Violation> LossLedger::check_strays() const {
  std::map<uint32_t, StoredLogs> disks;
  for (const auto& [stray, root] : strays_) {
    const auto& [key, broker] = stray;
    if (root != root_of_disk(cluster_, broker, key)) continue;
    if (!disks.contains(broker)) disks[broker] = logs_of_broker(cluster_, broker);
    if (!disks[broker][key].state ||
        (cluster_.serving(broker) && !calls_stray(cluster_, broker, key)))
      return violated("lost-log",
                      "broker {} has deleted or trashed its log of {}-{}, and no record says so",
                      broker + 1, topics_.at(key.topic).name, key.partition)
          .about(subject::log(key.text()));
  }
  return std::nullopt;
}

bool LossLedger::has_missed_any() const {
  return std::ranges::any_of(groups_, [](const auto& one) { return one.second.has_missed_any(); });
}

bool LossLedger::has_missed_any(std::string_view topic) const {
  return is_forgotten(topic) ||
         std::ranges::any_of(partitions_of(topic), [this](const PartitionKey& key) {
           return groups_.contains(key) && groups_.at(key).has_missed_any();
         });
}

bool LossLedger::has_missed(const PartitionKey& key, LogIndex index) const {
  return groups_.contains(key) && groups_.at(key).missed.contains(index);
}

bool LossLedger::has_gaps(const PartitionKey& key) const {
  return groups_.contains(key) && (groups_.at(key).front_lost || !groups_.at(key).holes.empty());
}

bool LossLedger::has_gaps(std::string_view topic) const {
  return std::ranges::any_of(partitions_of(topic),
                             [this](const PartitionKey& key) { return has_gaps(key); });
}

size_t LossLedger::ends_lost(const PartitionKey& key) const {
  return groups_.contains(key) ? groups_.at(key).ends.size() : 0;
}

uint64_t LossLedger::lost_count() const {
  uint64_t count = given_up_;
  for (const auto& [key, group] : groups_) count += group.holes.size();
  return count;
}

bool LossLedger::is_forgotten(std::string_view topic) const {
  return std::ranges::any_of(
      topics_, [&](const auto& one) { return one.second.name == topic && one.second.forgotten; });
}

std::vector<PartitionKey> LossLedger::partitions_of(std::string_view topic) const {
  std::vector<PartitionKey> keys;
  for (const auto& [key, log] : applied_)
    if (topics_.contains(key.topic) && topics_.at(key.topic).name == topic) keys.push_back(key);
  return keys;
}

std::vector<LossLedger::End> LossLedger::ends_of(const PartitionKey& key) const {
  std::vector<End> ends;
  if (groups_.contains(key)) ends = groups_.at(key).ends;
  if (const std::optional<Instant> forgotten = topics_.at(key.topic).forgotten) {
    End& all = ends.emplace_back(End{*forgotten, {}, {}});
    for (const auto& [index, entry] : applied_.at(key)) all.entries.push_back(entry);
  }
  return ends;
}

std::vector<Entry> LossLedger::holes_of(const PartitionKey& key) const {
  std::vector<Entry> entries;
  if (!groups_.contains(key)) return entries;
  for (const auto& [index, entry] : applied_.at(key))
    if (groups_.at(key).holes.contains(index)) entries.push_back(entry);
  return entries;
}

ByteCount LossLedger::bytes_lost(const PartitionKey& key) const {
  ByteCount bytes = 0;
  for (const End& end : ends_of(key))
    for (const Entry& entry : end.entries)
      if (entry.meta.kind == EntryKind::kBatch) bytes += entry.payload.size();
  return bytes;
}

std::vector<Entry> LossLedger::lost_entries(std::string_view topic) const {
  std::vector<Entry> lost;
  for (const PartitionKey& key : partitions_of(topic)) {
    std::ranges::copy(holes_of(key), std::back_inserter(lost));
    for (const End& end : ends_of(key)) std::ranges::copy(end.entries, std::back_inserter(lost));
  }
  return lost;
}

History LossLedger::without_losses(History history, const std::string& topic) const {
  for (const PartitionKey& key : partitions_of(topic)) {
    if (has_gaps(key)) history.lose(loss_of_entries({topic, key.partition}, holes_of(key)));
    for (const End& end : ends_of(key)) {
      History::Loss loss = loss_of_entries({topic, key.partition}, end.entries);
      loss.end = {end.from, end.at};
      history.lose(loss);
    }
  }
  return history;
}

}  // namespace taffrail::sim
