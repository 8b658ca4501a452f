#include "sim/kafka/audit/ledger.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "partition/command.h"
#include "record/records.h"

namespace taffrail::sim {

std::vector<LedgerRecord> records_of(const BatchView& batch) {
  std::vector<LedgerRecord> out;
  Result<RecordWalk> walk = RecordWalk::open(batch);
  while (walk) {
    const std::optional<RecordView> stored = walk->next().value_or(std::nullopt);
    if (!stored) break;
    LedgerRecord& record = out.emplace_back();
    record.offset = stored->offset;
    record.timestamp = stored->timestamp;
    if (stored->key) record.key = as_text(*stored->key);
    if (stored->value) record.value = as_text(*stored->value);
  }
  return out;
}

void LedgerProducer::add(const LedgerBatch& batch) {
  if (batch.is_forgotten) *this = {.recent = {}, .forgotten = batch.index, .is_unknown = true};
  if (batch.is_forgotten || (is_unknown && batch.marker)) return;
  is_unknown = false;
  if (batch.epoch > epoch) last = kNoSequence;
  if (batch.epoch > epoch || batch.marker) recent.clear();
  epoch = std::max(epoch, batch.epoch);
  newest = batch.index;
  if (batch.marker) {
    open = kNoOffset;
    coordinator_epoch = std::max(coordinator_epoch, batch.marker->coordinator_epoch);
    return;
  }
  if (batch.first != kNoSequence) last = batch.last;
  if (batch.transactional && open == kNoOffset) open = batch.base;
  recent.push_back(&batch);
}

void Ledger::extend(const AppliedLog& log, Instant after, Instant by) {
  const LogIndex known = entries.empty() ? LogIndex{} : entries.back().index;
  if (is_dropped || log.empty() || log.rbegin()->first <= known) return;
  for (auto it = log.upper_bound(known); it != log.end(); ++it) {
    const Entry& entry = it->second;
    entries.push_back({entry.meta.index, entry.meta.term, after, by});
    if (std::ranges::any_of(holes, [&](const Hole& hole) { return hole.replaces(it->first); }))
      stand_ins_[it->first] = entry.meta.next_offset();
    else if (entry.meta.kind == EntryKind::kBatch)
      add_batch(entries.back(), entry);
    else if (entry.meta.kind == EntryKind::kCommand)
      add_command(entries.back(), entry);
  }
}

void Ledger::add_batch(const Applied& applied, const Entry& entry) {
  const Result<BatchView> view = BatchView::parse(entry.payload);
  if (!view) return;
  const size_t position = batches.size();
  const std::optional<EndMarker> marker = read_end_marker(*view);
  batches.push_back({applied, entry.payload, view->base_offset(), view->next_offset(),
                     view->producer_id(), view->producer_epoch(), view->base_sequence(),
                     view->last_sequence(), view->is_transactional() && !marker, marker,
                     std::nullopt});
  for (LedgerRecord& record : records_of(*view)) {
    record.batch = position;
    records.push_back(std::move(record));
  }
  link(position);
}

void Ledger::link(size_t position) {
  const LedgerBatch& batch = batches[position];
  if (batch.marker) {
    for (const size_t ended : std::exchange(open_[batch.producer], {})) {
      batches[ended].ended_by = position;
      if (batch.marker->commit) commit_keys(ended);
    }
  } else if (batch.transactional) {
    open_[batch.producer].push_back(position);
  } else {
    commit_keys(position);
  }
}

// The records of a transaction are committed after later ones, so both directions are searched.
void Ledger::commit_keys(size_t batch) {
  if (!may_be_compacted()) return;
  const auto own = std::ranges::equal_range(records, batch, {}, &LedgerRecord::batch);
  for (auto record = own.begin(); record != own.end(); ++record) {
    const auto is_rival = [&](const LedgerRecord& other) {
      return record->key && other.key == record->key && is_committed(batches[other.batch]);
    };
    const auto older = std::find_if(std::make_reverse_iterator(record), records.rend(), is_rival);
    if (older != records.rend()) older->replaced_at = std::min(older->replaced_at, record->offset);
    const auto newer = std::find_if(record + 1, records.end(), is_rival);
    if (newer != records.end()) record->replaced_at = newer->offset;
  }
}

void Ledger::add_command(const Applied& applied, const Entry& entry) {
  using Kind = LedgerCommand::Kind;
  const Result<PartitionCommand> command = PartitionCommand::decode(entry.payload);
  if (!command) return;
  if (command->kind == PartitionCommand::Kind::kSetLogStart)
    commands.push_back({applied, Kind::kStart, command->start, kNoProducer, {}});
  if (command->kind == PartitionCommand::Kind::kForget)
    commands.push_back({applied, Kind::kForget, command->start, kNoProducer, {}});
  for (const auto& [producer, newest] : command->producers)
    commands.push_back({applied, Kind::kExpire, {}, producer, newest.index});
}

std::string Ledger::name() const { return fmt::format("{}-{}", topic, key.partition); }

LogIndex Ledger::index_by(Instant time) const {
  const auto later = std::ranges::upper_bound(entries, time, {}, &Applied::by);
  return later == entries.begin() ? LogIndex{} : std::prev(later)->index;
}

LogIndex Ledger::index_before(Term term) const {
  const auto later = std::ranges::lower_bound(entries, term, {}, &Applied::term);
  return later == entries.begin() ? LogIndex{} : std::prev(later)->index;
}

Instant Ledger::opened(Term term) const {
  const auto first = std::ranges::lower_bound(entries, term, {}, &Applied::term);
  return first == entries.end() || first->term != term ? Instant::never() : first->by;
}

Offset Ledger::end_at(LogIndex index) const {
  const auto later = std::ranges::upper_bound(batches, index, {}, &Applied::index);
  const Offset end = later == batches.begin() ? Offset(0) : std::prev(later)->next;
  const auto stand_in = stand_ins_.upper_bound(index);
  return stand_in == stand_ins_.begin() ? end : std::max(end, std::prev(stand_in)->second);
}

Bounds Ledger::highest(LedgerCommand::Kind kind, LogIndex index) const {
  Bounds found{Offset(0), Offset(0)};
  for (const LedgerCommand& command : commands) {
    if (command.kind != kind || command.index > index) continue;
    found.most = std::max(found.most, command.below);
    if (!command.is_lost) found.least = std::max(found.least, command.below);
  }
  return found;
}

Bounds Ledger::start_at(LogIndex index) const {
  return highest(LedgerCommand::Kind::kStart, index);
}

Bounds Ledger::stable_at(LogIndex index) const {
  Offset least = end_at(index);
  for (const LedgerBatch& batch : batches) {
    if (batch.index > index) break;
    if (batch.is_broken)
      least = std::min(least, batch.base);
    else if (batch.transactional && (!batch.ended_by || batches[*batch.ended_by].index > index))
      return {std::min(least, batch.base), batch.base};
  }
  return {least, end_at(index)};
}

bool Ledger::expires_after(const LedgerBatch& batch, LogIndex index) const {
  if (batch.is_forgotten) return false;
  return std::ranges::any_of(commands, [&](const LedgerCommand& command) {
    const auto intervenes = [&](const LedgerBatch& other) {
      return other.producer == batch.producer && other.index > batch.index &&
             other.index < command.index;
    };
    return command.kind == LedgerCommand::Kind::kExpire && command.newest == batch.index &&
           command.index <= index && std::ranges::none_of(batches, intervenes);
  });
}

std::map<ProducerId, LedgerProducer> Ledger::producers_at(LogIndex index) const {
  std::map<ProducerId, LedgerProducer> all;
  for (const LedgerBatch& batch : batches) {
    if (batch.index > index) break;
    if (batch.producer != kNoProducer) all[batch.producer].add(batch);
    if (expires_after(batch, index)) all.erase(batch.producer);
  }
  return all;
}

bool Ledger::must_stay(const LedgerRecord& record, LogIndex index) const {
  const LedgerBatch& batch = batches[record.batch];
  if (config_changed || batch.is_lost) return false;
  if (!config.compacted) return true;
  if (!is_committed(batch) || batch.may_vanish || record.replaced_at < end_at(index)) return false;
  return record.value || record.offset >= highest(LedgerCommand::Kind::kForget, index).most;
}

bool Ledger::is_committed(const LedgerBatch& batch) const {
  if (!batch.transactional) return !batch.marker;
  return batch.ended_by && batches[*batch.ended_by].marker->commit;
}

std::span<const LedgerRecord> Ledger::between(Offset from, Offset end) const {
  const auto first = std::ranges::lower_bound(records, from, {}, &LedgerRecord::offset);
  const auto last = std::ranges::lower_bound(first, records.end(), end, {}, &LedgerRecord::offset);
  return {first, last};
}

const LedgerRecord* Ledger::find(Offset offset) const {
  const std::span<const LedgerRecord> found = between(offset, offset + 1);
  return found.empty() ? nullptr : &found.front();
}

}  // namespace taffrail::sim
