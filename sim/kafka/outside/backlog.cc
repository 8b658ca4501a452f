#include "sim/kafka/outside/backlog.h"

#include "partition/queues/queues.h"

namespace taffrail::sim::outside {
namespace {

std::set<std::string> input_topics(const RunSpec& spec, const Traffic& traffic) {
  std::set<std::string> topics = traffic.committed;
  for (const InputTopic& input : spec.inputs) topics.insert(input.topic);
  for (const std::string& topic : traffic.fetched)
    if (!traffic.written.contains(topic) && !(spec.calm && spec.calm->written.contains(topic)))
      topics.insert(topic);
  if (spec.calm)
    for (const auto& [topic, count] : spec.calm->read) topics.insert(topic);
  return topics;
}

// Consumers need not commit past markers and aborted records.
Offset end_of_records(const Ledger& log) {
  for (auto batch = log.batches.rbegin(); batch != log.batches.rend(); ++batch)
    if (log.is_committed(*batch)) return batch->next;
  return Offset(0);
}

// The lowest offset among the groups that have committed any partition of the topic.
Offset committed_by_all(const std::map<std::string, OffsetMap>& groups, const TopicPartition& at) {
  std::optional<Offset> lowest;
  for (const auto& [name, offsets] : groups) {
    const auto sibling = offsets.lower_bound({at.topic, 0});
    if (sibling == offsets.end() || sibling->first.topic != at.topic) continue;
    const Offset offset = offsets.contains(at) ? offsets.at(at) : Offset(0);
    lowest = std::min(lowest.value_or(offset), offset);
  }
  return lowest.value_or(Offset(0));
}

// Workers commit no offsets. Their input is done once no queue of the partition has a record left.
bool are_queues_finished(Stage& stage, const PartitionKey& key) {
  const std::optional<uint32_t> leader = stage.cluster.leader_of(key);
  const Partition* partition = leader ? stage.cluster.node(*leader)->find_partition(key) : nullptr;
  if (partition == nullptr) return false;
  const std::vector<QueueDescription> queues = partition->queues().describe_all();
  return !queues.empty() &&
         std::ranges::all_of(queues, [](const QueueDescription& one) { return one.lag == 0; });
}

bool has_begun_at_end(const Story& story, uint64_t process, const TopicPartition& at, Offset end) {
  std::optional<Offset> lowest;
  for (const Seek& seek : story.seeks)
    if (seek.process == process && seek.at == at)
      lowest = std::min(lowest.value_or(seek.to), seek.to);
  return lowest && *lowest >= end;
}

}  // namespace

Backlog backlog_of(Stage& stage, Traffic& traffic, uint64_t process) {
  Conduct& own = traffic.conduct[process];
  // Some applications take a new group at each start, so the newest instance with a group decides.
  std::set<std::string> used;
  for (const auto& [id, conduct] : traffic.conduct)
    if (!conduct.groups.empty()) used = conduct.groups;
  std::map<std::string, OffsetMap> groups = stage.oracles.committed_offsets();
  std::erase_if(groups, [&](const auto& group) { return !used.contains(group.first); });
  Backlog backlog;
  backlog.topics = input_topics(stage.spec, traffic);
  for (const std::string& topic : backlog.topics)
    for (const Ledger* log : stage.oracles.logs_of(topic)) {
      const TopicPartition at{topic, log->key.partition};
      const Offset end = end_of_records(*log);
      if (committed_by_all(groups, at) >= end || are_queues_finished(stage, log->key)) continue;
      backlog.uncommitted.insert(topic);
      if (own.reached[at] < end && !own.reads_queue) backlog.unfetched.push_back(at.text());
      if (stage.spec.calm && std::ranges::count(stage.spec.calm->committed, topic) > 0)
        backlog.owes_commit |= !has_begun_at_end(stage.story, process, at, end);
    }
  return backlog;
}

}  // namespace taffrail::sim::outside
