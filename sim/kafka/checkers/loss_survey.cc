// Which committed entries the disks still hold, and so which losses are necessary.
#include <algorithm>

#include "partition/command.h"
#include "record/batch.h"
#include "record/control.h"
#include "sim/kafka/checkers/loss_judge.h"
#include "sim/kafka/checkers/stored_logs.h"

namespace taffrail::sim {
namespace {

uint32_t machine_of(const ReplicaId& replica) {
  return static_cast<uint32_t>(replica.node.value) - 1;
}

bool is_plain_entry(const AppliedLog::value_type& applied) {
  const Entry& entry = applied.second;
  return entry.meta.kind == EntryKind::kBatch
             ? !BatchView::parse(entry.payload).value().is_transactional()
             : entry.meta.kind != EntryKind::kCommand;
}

// Whether the entries from `first` up to `end` begin with a plain batch, or with whole transactions
// that were committed. The manual promises those even from a replica that cannot confirm them.
bool begins_harmlessly(const AppliedLog& applied, LogIndex first, LogIndex end) {
  std::set<ProducerId> open;
  for (LogIndex index = first; index < end && applied.contains(index); ++index) {
    const Entry& entry = applied.at(index);
    if (entry.meta.kind == EntryKind::kCommand) {
      const PartitionCommand command = PartitionCommand::decode(entry.payload).value();
      if (command.kind != PartitionCommand::Kind::kBeginTransaction) break;
      open.insert(command.producer);
    } else if (entry.meta.kind == EntryKind::kBatch) {
      const BatchView batch = BatchView::parse(entry.payload).value();
      const std::optional<EndMarker> marker = read_end_marker(batch);
      if (marker && !marker->commit) break;
      if (marker)
        open.erase(marker->producer);
      else if (batch.is_transactional())
        open.insert(batch.producer_id());
    }
    if (open.empty()) return true;
  }
  return false;
}

}  // namespace

// A sole voter asks its learners, so their disks count too.
std::set<uint32_t> LossJudge::eligible(const Configuration& members) const {
  std::set<uint32_t> brokers;
  for (const ReplicaId& voter : members.voters) brokers.insert(machine_of(voter));
  for (const ReplicaId& voter : members.old_voters) brokers.insert(machine_of(voter));
  if (brokers.size() == 1)
    for (const ReplicaId& learner : members.learners) brokers.insert(machine_of(learner));
  std::erase_if(brokers, [this](uint32_t broker) { return written_off_.contains(broker); });
  return brokers;
}

bool LossJudge::exceeds_guarantee(const Configuration& members) const {
  const auto is_damaged = [this](const ReplicaId& r) {
    return machine_of(r) < damaged_.size() && damaged_[machine_of(r)];
  };
  const auto is_absent = [this](const ReplicaId& r) { return is_written_off(machine_of(r)); };
  const auto may_lose = [&](const std::vector<ReplicaId>& voters) {
    return std::ranges::count_if(voters, is_damaged) * 2 > std::ssize(voters) ||
           std::ranges::any_of(voters, is_absent);
  };
  return is_open_ && (may_lose(members.voters) || may_lose(members.old_voters));
}

void LossJudge::survey() {
  if (!is_open_) return;
  std::map<uint32_t, StoredLogs> disks;
  for (const auto& [key, group] : committed()) {
    if (!exceeds_guarantee(*group.members)) continue;
    if (const auto topic = topics_.find(key.topic);
        topic != topics_.end() && topic->second.is_deleted)
      continue;
    std::vector<const StoredLog*> copies;
    for (const uint32_t broker : eligible(*group.members)) {
      if (!disks.contains(broker))
        disks[broker] = read_stored_logs(cluster_.world(), cluster_.broker(broker));
      copies.push_back(&disks[broker][key]);
    }
    survey_group(key, *group.log, copies);
  }
}

void LossJudge::survey_group(const PartitionKey& key, const LogView& log,
                             const std::vector<const StoredLog*>& copies) {
  Group& group = groups_[key];
  for (const StoredLog* copy : copies)
    if (copy->state) group.prefix = std::max(group.prefix, copy->state->prefix.index);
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

// A replica whose log ends within the gap cannot confirm that its entries were committed. In a
// partition with transactions, it never contributes the gap's last entry.
std::optional<LogIndex> LossJudge::first_needless(const PartitionKey& key, const Hole& gap) {
  const Committed group = committed().at(key);
  const AppliedLog& applied = applied_[key];
  const LogIndex end = std::ranges::all_of(applied, is_plain_entry) ? gap.end : gap.end - 1;
  // A no-op before lost records would save nothing.
  LogIndex first = gap.first;
  while (gap.base < gap.next && applied.contains(first) &&
         applied.at(first).meta.kind == EntryKind::kNoop)
    ++first;
  for (const uint32_t broker : eligible(*group.members)) {
    const StoredLog copy = read_stored_logs(cluster_.world(), cluster_.broker(broker))[key];
    const auto has = [&](LogIndex index) { return copy.has(index, group.log->term_at(index)); };
    // Only its snapshot can stand in for an entry that a replica has dropped.
    const auto can_give = [&](LogIndex index) {
      return has(index) && (index > copy.state->prefix.index || copy.has_front() ||
                            copy.in_compacted.contains(index));
    };
    const auto counts = [&](LogIndex index) {
      return index <= group.log->last().index && !has_missed(key, index) && can_give(index);
    };
    LogIndex reached = gap.first;
    while (reached <= gap.end && (has(reached) || !copy.ends_without(reached))) ++reached;
    for (LogIndex index = first; reached > gap.end && index < gap.end; ++index)
      if (counts(index)) return index;
    LogIndex intact = gap.first;
    while (intact < end && counts(intact)) ++intact;
    if (begins_harmlessly(applied, first, intact)) return first;
  }
  return std::nullopt;
}

}  // namespace taffrail::sim
