// When a replica compacts its log, and what the partition does around a pass. Each replica decides
// by itself. Only forgetting is agreed: the leader proposes an offset below which tombstones and
// markers may go.
//
//     a look: enough is dirty --> plan, end the segment --> the next look: pass --> save the
//     snapshot --> install the file --> Raft's log begins behind it
//
// Followers and readers that keep up have read the planned entries by the next look. There are two
// looks in each interval of the cleaner, so that a pass runs within one interval of becoming due.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/plant.h"
#include "partition/compaction_look.h"
#include "partition/partition_state.h"
#include "storage/compactor.h"
#include "storage/store.h"

namespace taffrail {
namespace {

/// A copy of the ranges: a snapshot may replace the table during a pass.
std::function<bool(ProducerId, Offset)> aborted_lookup(const AbortedRanges& ranges) {
  std::map<std::pair<ProducerId, Offset>, Offset> first_by_marker;
  for (const AbortedRange& range : ranges.all())
    first_by_marker[{range.producer, range.marker}] = range.first;
  return [firsts = std::move(first_by_marker)](ProducerId producer, Offset offset) {
    const auto next = firsts.lower_bound({producer, offset});
    return next != firsts.end() && next->first.first == producer && next->second <= offset;
  };
}

}  // namespace

Partition::CompactionView Partition::compaction() const {
  const State& s = *state_;
  CompactionView view;
  if (s.config.compacted && s.group != nullptr)
    view.cleanable_bytes =
        static_cast<int64_t>(s.look_for_dirty(s.runtime.wall_now()).dirty_bytes());
  if (s.log.compacted()) view.compacted_at_ms = s.log.compacted()->state().compacted_at_ms;
  return view;
}

void Partition::State::on_compaction_wanted(LogIndex through) {
  compaction.wanted = through;
  wake_compactor();
}

bool Partition::State::needs_compactor() const {
  return config.compacts() || compaction.wanted || lacks_aborted_ranges();
}

// Most partitions are never compacted, and have no fiber for it.
void Partition::State::wake_compactor() {
  compaction.wake.notify_all();
  if (stopping || group == nullptr || table_missing || !needs_compactor()) return;
  if (!std::exchange(compaction.running, true))
    runtime.spawn(scope, "partition/compactor", [this](Task& task) { run_compactor(task); });
}

Duration Partition::State::compaction_interval() const {
  return Duration::from_ms(std::min(std::max<int64_t>(config.cleaner_backoff_ms, 100),
                                    options.housekeeping_interval.ms()));
}

void Partition::State::run_compactor(Task& task) {
  constexpr int64_t kRestMax = 128;
  CHECK(compaction.running, "a partition has one compactor");
  int64_t rest = 1;  // In looks. A pass that failed for lack of space will likely fail again.
  for (Instant looked = runtime.now(); needs_compactor();) {
    Result<> done = restore_aborted_ranges(task);
    if (const auto wanted = std::exchange(compaction.wanted, {}); done && wanted)
      // Another replica has compacted that far, so no clearance is needed. Nothing counts as old.
      if (*wanted > log.prefix().index) done = compact_through(task, *wanted, WallTime{});
    const Duration interval = Duration::from_ms((compaction_interval().ms() + 1) / 2);
    if (runtime.now() >= looked + interval * rest) {
      if (done && config.compacts()) done = look_at_compaction(task);
      looked = runtime.now();
      rest = !done && done.error().code == Errc::kNoSpace ? std::min(rest * 2, kRestMax) : 1;
    }
    if (task.cancelled()) return;
    if (!done && done.error().code != Errc::kBusy && done.error().code != Errc::kCancelled)
      runtime.log().warn("partition", "{}-{} is not compacted: {}; it is tried again", topic_name,
                         key.partition, done.error().text());
    if (!compaction.wake.wait(task, looked + interval * rest) && task.cancelled()) return;
  }
  compaction.running = false;
}

LogIndex Partition::State::last_compactable() const {
  return std::min({applied.index, group->commit(), group->raft().durable()});
}

Offset Partition::State::first_undecided() const {
  if (PLANT("C11 compaction goes past an open transaction")) return Offset(INT64_MAX);
  return producers.oldest_open().value_or(Offset(INT64_MAX));
}

CompactionLook Partition::State::look_for_dirty(WallTime time) const {
  // Others are about to forget tombstones whose values this replica could still give to a reader.
  const Offset needed = is_erasure_late(time) ? Offset(INT64_MAX) : compaction.forget_below;
  CompactionLook look(config, {log.prefix_offset(), last_compactable(), first_undecided(), needed},
                      log.segment_bytes(), time.ms);
  log.for_pieces([&](const LogPiece& piece) { return look.add(piece); });
  return look;
}

// Gives the time to decide by. Errors: kBusy without a clearance, or if the config has changed so
// that nothing is compacted.
Result<WallTime> Partition::State::clear_compaction(Task& task) {
  if (PLANT("E05 compaction acts without a clearance")) return runtime.wall_now();
  const Result<Clearance> cleared = options.clearances->obtain(task);
  if (!cleared || !config.compacts()) return fail(Errc::kBusy);
  return cleared->time;
}

bool Partition::State::is_compaction_due(WallTime time) const {
  if (log.compacted()) {
    const CompactionState& state = log.compacted()->state();
    const Offset expired = state.expired_at(time.ms, config.delete_retention_ms);
    if (state.first_forgettable < std::min(expired, compaction.forget_below)) return true;
  }
  return look_for_dirty(time).is_due();
}

// The file of a segment keeps compacted entries for as long as it holds a later one. That one may
// be no record, and then never becomes old.
bool Partition::State::is_erasure_late(WallTime time) const {
  if (!erases() || !log.compacted() ||
      time.ms - log.compacted()->state().compacted_at_ms <= config.max_compaction_lag_ms)
    return false;
  return std::ranges::any_of(log.segments(), [this](const SegmentInfo& segment) {
    return segment.first_index < log.first_index() && segment.next_index > log.first_index();
  });
}

// It takes a new file for the write-ahead log, so the partitions of a shard wait for each other.
void Partition::State::erase_dropped() {
  constexpr int64_t kLongestWaitMs = 3'600'000;
  if (!erases()) return;
  const Duration wait = Duration::from_ms(std::min(config.max_compaction_lag_ms, kLongestWaitMs));
  log.store().erase_dropped_by(runtime.now() + std::max(wait, compaction_interval()));
}

Result<> Partition::State::look_at_compaction(Task& task) {
  if (compaction.planned) {
    if (is_awaited_by_members(*compaction.planned)) return {};
    const WallTime cleared = TRY(clear_compaction(task));
    // Any change of the config has dropped the plan.
    if (const auto planned = compaction.planned; planned && *planned >= log.prefix().index)
      TRY(compact_through(task, *planned, cleared));
    compaction.planned.reset();
  }
  // The offset below which this leader would let tombstones go; nothing if there is no need.
  const auto to_forget = [this](WallTime time) -> std::optional<Offset> {
    if (!log.compacted() || !owner.is_leader()) return std::nullopt;
    const CompactionState& state = log.compacted()->state();
    const Offset expired = state.expired_at(time.ms, config.delete_retention_ms);
    const Offset first = state.first_forgettable;
    return first < expired && first >= compaction.forget_below ? std::optional(expired)
                                                               : std::nullopt;
  };
  const std::optional<Offset> forgettable = to_forget(runtime.wall_now());
  if (!forgettable && !is_compaction_due(runtime.wall_now())) return {};
  const WallTime cleared = TRY(clear_compaction(task));
  if (const std::optional<Offset> still = to_forget(cleared); still && forgettable) {
    PartitionCommand command;
    command.kind = PartitionCommand::Kind::kForget;
    command.start = std::min(*still, *forgettable);
    (void)propose(command);  // The next look tries again.
  }
  if (!is_compaction_due(cleared)) return {};
  compaction.planned = std::max(look_for_dirty(cleared).through(), log.prefix().index);
  compaction.matches.clear();
  log.end_segment();
  return {};
}

// A member that the clean point passes has to copy the whole compacted file. So a pass waits for
// one that is catching up, but not for one that stands still.
bool Partition::State::is_awaited_by_members(LogIndex through) {
  bool awaited = log.compacted() && runtime.now() < log.compacted()->copied_until;
  for (const RaftGroup::MemberView& member : group->members()) {
    LogIndex& before = compaction.matches[member.replica];
    awaited = awaited || (member.match > before && member.match < through);
    before = std::max(before, member.match);
  }
  return awaited;
}

// Errors: kBusy if the log cannot be compacted that far now; those of a pass.
Result<> Partition::State::compact_through(Task& task, LogIndex through, WallTime cleared) {
  const bool by_config = config.compacts();
  do {
    const Mutex::Lock turn = TRY(log.store().lock_compaction(task));
    if (through < log.prefix().index) return {};
    // Repair comes first, and tells of the damage.
    if (through > last_compactable() || !group->quarantine().empty() || !log.holes().empty() ||
        (log.compacted() && log.compacted()->damaged()) || (by_config && !config.compacts()))
      return fail(Errc::kBusy);
    CompactedWriter writer(log);
    const Result<> done = run_pass(task, through, cleared, writer);
    writer.close(task);
    TRY(done);
  } while (log.prefix().index < through);
  return {};
}

Result<> Partition::State::run_pass(Task& task, LogIndex through, WallTime cleared,
                                    CompactedWriter& writer) {
  const Instant began = runtime.now();
  const auto beginning = [this] {
    return std::tuple(log.prefix(), log.compacted(), config.compacted);
  };
  const auto before = beginning();
  const Offset end = through == log.prefix().index
                         ? log.prefix_offset()
                         : TRY(log.read_meta(task, through)).next_offset();
  if (end > first_undecided() || lacks_aborted_ranges() || beginning() != before)
    return fail(Errc::kBusy);
  CompactionPlan plan{.through = through,
                      .forget_below = compaction.forget_below,
                      .delete_retention_ms = config.delete_retention_ms,
                      .is_aborted = aborted_lookup(producers.aborted()),
                      .map_bytes = options.compaction_bytes,
                      .unpacked_max = unpacked_max(),
                      .bytes_per_second = config.cleaner_bytes_per_second,
                      .cleared = cleared,
                      .stamp = [this] { return options.clearances->stamp(); }};
  if (PLANT("C24 a replica forgets tombstones without an entry that allows it"))
    plan.forget_below = end;
  if (runtime.fault_point("compaction.small_map")) plan.map_bytes = 256;
  CompactionPass pass = TRY(compact_log(task, runtime, log, plan, writer));
  CHECK(pass.last.index <= through, "a pass ends within its plan");
  TRY(save_table_through(task, pass.last.index));
  if (beginning() != before) return fail(Errc::kBusy);

  const ByteCount size_before = log.size_bytes();
  const Offset clean_point = pass.file->state().next_offset;
  const WalSequence installed = log.install_compacted(pass.last, std::move(pass.file));
  driver.dropped_prefix(key, pass.last.index);
  runtime.log().info("partition", "{}-{}: compacted below offset {} in {} ms: {} bytes of {} stay",
                     topic_name, key.partition, clean_point.value, (runtime.now() - began).ms(),
                     log.size_bytes(), size_before);
  if (pass.keyless_records + pass.unreadable_batches > 0)
    runtime.log().warn("partition",
                       "{}-{}: compaction keeps {} records without a key, and {} batches whose "
                       "records cannot be unpacked; only retention removes them",
                       topic_name, key.partition, pass.keyless_records, pass.unreadable_batches);
  TRY(log.store().wal().wait_durable(task, installed));
  erase_dropped();
  drop_aborted_ranges(clean_point);
  return {};
}

// I-S5: no replay gives the producers once the entries are gone. A snapshot that reads has to.
Result<> Partition::State::save_table_through(Task& task, LogIndex last) {
  if (PLANT("C25 entries are compacted before a snapshot covers them")) return {};
  CHECK(last <= table_reaches.index, "only what is applied is compacted");
  if (log.snapshot_id() && log.snapshot_id()->index >= last && log.check_snapshot(task)) return {};
  TRY(save_table(task));
  return log.check_snapshot(task);
}

// The last resort of a partition's only replica, when its snapshot is damaged. The records give a
// machine its state back. Producers that wrote nothing since count as expired.
Result<> Partition::State::replay_compacted(Task& task) {
  const std::shared_ptr<CompactedFile> file = log.compacted();
  CHECK(file != nullptr, "only a compacted log is replayed from its records");
  producers = {};
  for (LogIndex next; machine != nullptr;) {
    const std::vector<Entry> entries = TRY(file->read_entries(task, next));
    if (entries.empty()) break;
    for (const Entry& entry : entries)
      if (entry.meta.kind == EntryKind::kBatch)
        machine->apply(TRY(BatchView::parse(entry.payload)), entry.meta.id());
    next = entries.back().meta.index + 1;
  }
  table_reaches = log.prefix();
  return {};
}

// --- Aborted ranges. A compacted file holds no aborted record, so readers need none for it. ---

void Partition::State::drop_aborted_ranges(Offset clean_point) {
  for (const AbortedRange& range : producers.aborted().all())
    if (range.marker < clean_point)
      compaction.aborted_from = std::max(compaction.aborted_from, range.marker + 1);
  producers.apply_start(clean_point);
}

// The table came from a replica that had compacted further than this one: in place of a damaged
// snapshot, or before a crash that kept the compacted file from being installed.
bool Partition::State::lacks_aborted_ranges() const {
  if (PLANT("C26 another replica's table is trusted to know all aborted records here"))
    return false;
  return !compaction.aborted_restored &&
         compaction.aborted_from > std::max(log.prefix_offset(), log.start_offset());
}

Result<> Partition::State::restore_aborted_ranges(Task& task) {
  if (!lacks_aborted_ranges()) return {};
  const Offset end = compaction.aborted_from;
  if (log.committed_offset() < end) return fail(Errc::kBusy);
  ProducerTable replayed;
  Offset reached = log.prefix_offset();
  for (LogIndex next = log.first_index(); reached < end;) {
    const std::vector<Entry> entries = TRY(log.read_entries(task, next, 1_MiB, 1024));
    if (entries.empty() || task.cancelled()) return fail(Errc::kBusy);
    for (const Entry& entry : entries)
      if (entry.meta.kind == EntryKind::kBatch && entry.meta.base_offset < end)
        replayed.apply(TRY(BatchView::parse(entry.payload)), entry.meta.id());
    next = entries.back().meta.index + 1;
    reached = entries.back().meta.next_offset();
  }
  if (compaction.aborted_from != end) return fail(Errc::kBusy);
  AbortedRanges ranges = replayed.aborted();
  for (const AbortedRange& range : producers.aborted().all())
    if (range.marker >= end) ranges.add(range);
  producers.restore_aborted(std::move(ranges));
  compaction.aborted_restored = true;
  return {};
}

}  // namespace taffrail
