#include "sim/kafka/queues/queue_watch.h"

#include "controller/configs/features.h"
#include "partition/command.h"
#include "partition/queues/queues.h"
#include "sim/kafka/checkers/facts.h"

namespace taffrail::sim {
namespace {

constexpr std::string_view kQueuesAgree = "I-Q7 queues agree";

std::string queue_text(const queue::Queue* queue) {
  if (queue == nullptr) return "no queue";
  return fmt::format(
      "a {}queue of serial {} up to offset {}, with {} waiting, {} locked and {} "
      "dying records from offset {} on",
      queue->lost ? "lost " : "", queue->serial, queue->next.value, queue->waiting.offsets(),
      queue->locked.offsets(), queue->dying.offsets(), queue->first_unfinished().value);
}

}  // namespace

std::optional<queue::Change> queue_change_in(const Entry& entry) {
  if (entry.meta.kind != EntryKind::kCommand) return std::nullopt;
  Result<PartitionCommand> command = PartitionCommand::decode(entry.payload);
  if (!command || command->kind != PartitionCommand::Kind::kQueue) return std::nullopt;
  return std::move(command->change);
}

void QueueReplay::extend(const AppliedLog& log) {
  for (auto entry = log.upper_bound(last_); entry != log.end(); ++entry) {
    last_ = entry->first;
    const std::optional<queue::Change> change = queue_change_in(entry->second);
    if (!change) continue;
    if (change->kind == queue::Change::Kind::kOpen) follow_opening(last_, *change);
    tables_.emplace(last_, newest()).first->second.apply(*change);
    if (change->kind == queue::Change::Kind::kRestate) continue;
    if (change->is_order()) locks_.erase(change->group);
    for (const queue::Outcome& outcome : change->outcomes) {
      follow_locks(entry->second.meta, change->group, outcome);
      if (outcome.status.state == queue::State::kFinished)
        endings_[outcome.status.reason] += static_cast<uint64_t>(outcome.span.size());
    }
  }
}

void QueueReplay::follow_opening(LogIndex index, const queue::Change& change) {
  opened_.insert(change.group);
  const queue::Queue* open = newest().find(change.group);
  if (open == nullptr || open->serial != change.serial || reopened_) return;
  reopened_ = violated(kQueuesAgree, "entry {} opens the queue of group {} again with serial {}",
                       index.value, change.group, change.serial)
                  .about(entry_at(index.value))
                  .about(subject::group(change.group))
                  .seen("a replay", "gives " + queue_text(open) + " before that entry");
}

void QueueReplay::follow_locks(const EntryMeta& entry, const std::string& group,
                               const queue::Outcome& outcome) {
  const auto& [span, status] = outcome;
  std::map<Offset, Lock>& locks = locks_[group];
  for (Offset offset = span.first; offset < span.end; offset = offset + 1) {
    const auto ended = locks.extract(offset);
    if (status.state == queue::State::kLocked) locks[offset] = {entry.term, status.failures};
    if (!ended || status.state != queue::State::kWaiting || miscounted_) continue;
    const Lock& lock = ended.mapped();
    const bool has_failed = lock.term == entry.term && status.reason != queue::Reason::kReturned;
    if (status.failures == lock.failures + (has_failed ? 1 : 0)) continue;
    if (status.failures == lock.failures && !are_returns_marked_) continue;
    miscounted_ = violated("I-Q1 all finish",
                           "in group {}, offset {} was locked in term {} with {} failures, and is "
                           "released in term {} with {}",
                           group, offset.value, lock.term.value, lock.failures, entry.term.value,
                           status.failures)
                      .about(entry_at(entry.index.value))
                      .about(record_at(offset.value))
                      .about(subject::group(group));
  }
}

const queue::Table& QueueReplay::at(LogIndex index) const {
  return std::prev(tables_.upper_bound(index))->second;
}

std::optional<Violation> QueueReplay::compare(const queue::Table& live, LogIndex index,
                                              uint32_t broker) const {
  const queue::Table& replayed = at(index);
  if (live == replayed) return std::nullopt;
  for (const queue::Table* table : {&replayed, &live})
    for (const auto& [group, ignored] : table->queues()) {
      const queue::Queue* has = live.find(group);
      const queue::Queue* due = replayed.find(group);
      if (has != nullptr && due != nullptr && *has == *due) continue;
      return violated(kQueuesAgree,
                      "at entry {}, the queue of group {} on broker {} differs from a replay",
                      index.value, group, broker + 1)
          .about(entry_at(index.value))
          .about(subject::group(group))
          .seen("a replay", "gives " + queue_text(due))
          .seen(broker_name(broker), "has " + queue_text(has));
    }
  return violated(kQueuesAgree,
                  "at entry {}, broker {} remembers other orders of coordinators than a replay",
                  index.value, broker + 1)
      .about(entry_at(index.value));
}

void QueueWatch::follow() {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    has_seen_level_4_ |= cluster_.format_limit(i) == kQueueFormatLevel;
  for (const auto& [key, log] : applied_) {
    QueueReplay& replay = replays_[key];
    if (has_seen_level_4_) replay.allow_unmarked_returns();
    replay.extend(log);
  }
}

std::optional<Violation> QueueWatch::check_now() {
  follow();
  for (const auto& [key, replay] : replays_)
    if (const auto& wrong = replay.miscounted() ? replay.miscounted() : replay.reopened())
      return in_partition(*wrong, key.text());
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    for (const Partition* partition : cluster_.node(i)->partitions()) {
      const auto replay = replays_.find(partition->key());
      // A replica neither leads nor serves while it reads its tables, or waits for another's.
      if (replay == replays_.end() || partition->group() == nullptr ||
          partition->awaits_producer_table())
        continue;
      const queue::Table& live = partition->queues().table();
      const LogIndex index = partition->applied().index;
      // A table that was cut is exact again once the replay has passed the changes that it had.
      if (partition->log().snapshot().id() && !partition->log_start_is_current() &&
          &replay->second.at(index) != &replay->second.newest())
        continue;
      if (auto wrong = replay->second.compare(live, index, i)) {
        wrong->place = partition->key().text();
        return in_partition(*std::move(wrong), partition->key().text());
      }
    }
  }
  return std::nullopt;
}

std::optional<Violation> QueueWatch::find_queue_of(const std::string& group) {
  follow();
  for (const auto& [key, replay] : replays_)
    if (const queue::Queue* left = replay.newest().find(group))
      return in_partition(violated(kQueuesAgree, "group {} is deleted, and {} still has its queue",
                                   group, key.text())
                              .about(subject::group(group))
                              .seen("a replay", "gives " + queue_text(left)),
                          key.text());
  return std::nullopt;
}

bool QueueWatch::has_ever_opened(const std::string& group, const PartitionKey& key) {
  if (!applied_.contains(key)) return false;
  follow();
  return replays_[key].has_ever_opened(group);
}

const queue::Queue* QueueWatch::newest(const std::string& group, const PartitionKey& key) {
  follow();
  return replays_[key].newest().find(group);
}

void QueueWatch::count(std::map<std::string, uint64_t>& reached) const {
  using enum queue::Reason;
  for (const auto& [key, replay] : replays_)
    for (const auto& [reason, records] : replay.endings()) {
      if (reason == kExhausted) reached["records given up"] += records;
      if (reason == kDeadLettered) reached["dead letters written"] += records;
      if (reason == kDeleted || reason == kCompacted) reached["unfinished records gone"] += records;
    }
}

}  // namespace taffrail::sim
