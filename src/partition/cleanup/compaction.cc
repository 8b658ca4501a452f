#include "partition/cleanup/compaction.h"

#include <fmt/core.h>

#include "base/check.h"
#include "partition/partition_state.h"
#include "storage/compaction/compactor.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNotePlanCompaction("partition.plan_compaction");
const NoteKind kNoteCompact("partition.compact");
const NoteKind kNoteForget("partition.forget_tombstones");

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

Partition::CompactionView Compaction::view() const {
  Partition::CompactionView view;
  if (p_.config.compacted && p_.group != nullptr)
    view.cleanable_bytes = static_cast<int64_t>(scan_log(p_.runtime.wall_now()).dirty_bytes());
  if (p_.log.compacted()) view.compacted_at_ms = p_.log.compacted()->state().compacted_at_ms;
  return view;
}

void Compaction::on_config_change() {
  planned_.reset();
  wake();
}

void Compaction::request(LogIndex through) {
  wanted_ = through;
  wake();
}

void Compaction::restore(Offset forget_below, Offset aborted_from) {
  forget_below_ = forget_below;
  aborted_from_ = aborted_from;
}

bool Compaction::erases() const {
  return p_.config.compacted && p_.config.max_compaction_lag_ms < INT64_MAX;
}

bool Compaction::has_work() const { return p_.config.compacts() || wanted_; }

// Most partitions are never compacted, and have no fiber for it.
void Compaction::wake() {
  wake_.notify_all();
  if (p_.stopping || p_.group == nullptr || p_.snapshots.is_state_missing() || !has_work()) return;
  if (!std::exchange(running_, true))
    p_.runtime.spawn(p_.scope, "partition/compactor", [this](Task& task) { run(task); });
}

Duration Compaction::check_interval() const {
  return Duration::from_ms(std::min(std::max<int64_t>(p_.config.cleaner_backoff_ms, 100),
                                    p_.options.housekeeping_interval.ms()));
}

void Compaction::run(Task& task) {
  constexpr int64_t kRestMax = 128;
  CHECK(running_, "a partition has one compactor");
  int64_t rest = 1;  // In checks. A pass that failed for lack of space will likely fail again.
  for (Instant checked = p_.runtime.now(); has_work();) {
    Result<> done;
    if (const auto wanted = std::exchange(wanted_, {}); wanted && *wanted > p_.log.prefix().index)
      done = compact_through(task, *wanted, std::nullopt);
    const Duration interval = Duration::from_ms((check_interval().ms() + 1) / 2);
    if (p_.runtime.now() >= checked + interval * rest) {
      if (done && p_.config.compacts()) done = check(task);
      checked = p_.runtime.now();
      rest = !done && done.error().code == Errc::kNoSpace ? std::min(rest * 2, kRestMax) : 1;
    }
    if (task.cancelled()) return;
    if (!done && done.error().code != Errc::kBusy && done.error().code != Errc::kCancelled)
      p_.runtime.log().warn("partition", "{}: compaction failed: {}; retrying", p_.name(),
                            done.error().text());
    if (!wake_.wait(task, checked + interval * rest) && task.cancelled()) return;
  }
  running_ = false;
}

LogIndex Compaction::last_compactable() const {
  return std::min({p_.applier.last().index, p_.group->commit(), p_.group->raft().durable()});
}

Offset Compaction::first_undecided() const {
  return p_.producers.oldest_open().value_or(Offset(INT64_MAX));
}

CompactionScan Compaction::scan_log(WallTime time, bool awaits_uploads) const {
  // Others are about to forget tombstones whose values this replica could still give to a reader.
  const Offset needed = is_erasure_late(time) ? Offset(INT64_MAX) : forget_below_;
  CompactionScan::Bounds bounds{p_.log.prefix_offset(), last_compactable(), first_undecided(),
                                needed};
  bounds.stable = std::min(bounds.stable, p_.mirroring.compactable_end());
  if (awaits_uploads) bounds.stable = std::min(bounds.stable, p_.tiering.compactable_end());
  // Without a compacted file, Retention::drop_leading_commands() deletes them for less.
  if (!p_.queues.table().empty() && p_.log.compacted()) bounds.commands_from = p_.log.first_index();
  CompactionScan scan(p_.config, bounds, p_.log.segment_bytes(), time.ms);
  p_.log.for_pieces([&](const LogPiece& piece) { return scan.add(piece); });
  return scan;
}

// Returns the time to decide by. Errors: kBusy without a clearance, or if the config or the role
// has changed so that nothing is compacted.
Result<WallTime> Compaction::obtain_clearance(Task& task) {
  const Result<Clearance> cleared = p_.options.clearances->obtain_to_delete(task);
  if (!cleared || !p_.config.compacts()) return fail(Errc::kBusy);
  if (p_.mirroring.compactable_end() < p_.log.prefix_offset()) return fail(Errc::kBusy);
  return cleared->time;
}

bool Compaction::is_due(WallTime time) const {
  if (p_.log.compacted()) {
    const CompactionState& state = p_.log.compacted()->state();
    const Offset expired = state.expired_at(time.ms, p_.config.delete_retention_ms);
    if (state.first_forgettable < std::min(expired, forget_below_)) return true;
  }
  return scan_log(time).is_due();
}

// The file of a segment keeps compacted entries for as long as it holds a later entry. That entry
// may hold no record, and then never becomes old.
bool Compaction::is_erasure_late(WallTime time) const {
  if (!erases() || !p_.log.compacted() ||
      time.ms - p_.log.compacted()->state().compacted_at_ms <= p_.config.max_compaction_lag_ms)
    return false;
  return std::ranges::any_of(p_.log.segments(), [this](const SegmentInfo& segment) {
    return segment.first_index < p_.log.first_index() && segment.next_index > p_.log.first_index();
  });
}

// It takes a new file for the write-ahead log, so the partitions of a shard wait for each other.
void Compaction::erase_dropped() {
  constexpr int64_t kLongestWaitMs = 3'600'000;
  if (!erases()) return;
  const Duration wait =
      Duration::from_ms(std::min(p_.config.max_compaction_lag_ms, kLongestWaitMs));
  p_.log.store().erase_dropped_by(p_.runtime.now() + std::max(wait, check_interval()));
}

Result<> Compaction::check(Task& task) {
  if (p_.mirroring.compactable_end() < p_.log.prefix_offset()) return {};
  // A forgotten tombstone would revive the cold values of its key.
  if (p_.tiering.has_cold_records() || p_.runtime.now() < p_.tiering.compacts_from) return {};
  if (planned_) {
    if (is_awaited_by_members(*planned_)) return {};
    const WallTime cleared = TRY(obtain_clearance(task));
    // Any change of the config or of the role has dropped the plan.
    if (const auto planned = planned_; planned && *planned >= p_.log.prefix().index)
      TRY(compact_through(task, *planned, cleared));
    planned_.reset();
  }
  // The offset below which this leader would let tombstones go; nothing if there is no need.
  const auto to_forget = [this](WallTime time) -> std::optional<Offset> {
    if (!p_.log.compacted() || !p_.owner.is_leader()) return std::nullopt;
    const CompactionState& state = p_.log.compacted()->state();
    const Offset expired = state.expired_at(time.ms, p_.config.delete_retention_ms);
    const Offset first = state.first_forgettable;
    return first < expired && first >= forget_below_ ? std::optional(expired) : std::nullopt;
  };
  const std::optional<Offset> forgettable = to_forget(p_.runtime.wall_now());
  if (p_.owner.is_leader() && p_.tiering.compactable_end() < p_.log.committed_offset())
    p_.tiering.holds_up_compaction =
        scan_log(p_.runtime.wall_now(), /*awaits_uploads=*/false).is_due();
  if (!forgettable && !is_due(p_.runtime.wall_now())) return {};
  const WallTime cleared = TRY(obtain_clearance(task));
  if (const std::optional<Offset> still = to_forget(cleared); still && forgettable) {
    PartitionCommand command;
    command.kind = PartitionCommand::Kind::kForget;
    command.start = std::min(*still, *forgettable);
    // If the proposal fails, the next check repeats it.
    if (p_.propose(command))
      p_.runtime.note(kNoteForget, [&](Note& note) {
        note.says(
                "proposes to forget tombstones and markers of {} below offset {}: "
                "delete.retention.ms={}, the clearance shows {}",
                p_.key.text(), command.start.value, p_.config.delete_retention_ms, cleared.ms)
            .about(subject::offsets(p_.key.text(), 0, command.start.value - 1));
      });
  }
  if (!is_due(cleared)) return {};
  // The plan would outlive the repair, although the records of the hole may be too young.
  if (!p_.log.holes().empty()) return fail(Errc::kBusy);
  planned_ = std::max(scan_log(cleared).through(), p_.log.prefix().index);
  p_.runtime.note(kNotePlanCompaction, [&](Note& note) {
    const std::optional<Offset> open = p_.producers.oldest_open();
    note.says(
            "plans to compact {} up to entry {}: it is clean below offset {}, entries up to {} are "
            "applied and durable, {}, the clearance shows {}",
            p_.key.text(), planned_->value, p_.log.prefix_offset().value, last_compactable().value,
            open ? fmt::format("a transaction is open from offset {}", open->value)
                 : "no transaction is open",
            cleared.ms)
        .about(subject::entries(p_.key.text(), 0, planned_->value));
  });
  matches_.clear();
  p_.log.end_segment();
  return {};
}

// A member that the clean point passes has to copy the whole compacted file. So a pass waits for
// one that is catching up, but not for one that stands still.
bool Compaction::is_awaited_by_members(LogIndex through) {
  bool awaited = p_.log.compacted() && p_.runtime.now() < p_.log.compacted()->copied_until;
  for (const RaftGroup::MemberView& member : p_.group->members()) {
    LogIndex& before = matches_[member.replica];
    awaited = awaited || (member.match > before && member.match < through);
    before = std::max(before, member.match);
  }
  return awaited;
}

// A pass for the repair of another replica is not `cleared`, because that replica has compacted as
// far. Nothing then counts as old.
// Errors: kBusy if the log cannot be compacted that far now; those of a pass.
Result<> Compaction::compact_through(Task& task, LogIndex through,
                                     std::optional<WallTime> cleared) {
  const bool by_config = p_.config.compacts();
  do {
    const Mutex::Lock turn = TRY(p_.log.store().lock_compaction(task));
    if (through < p_.log.prefix().index) return {};
    // A replica that takes this file learns a new log start only from the file or from its entry.
    if (p_.log_start.is_pending()) return fail(Errc::kBusy);
    // Repair comes first, and reports the damage.
    if (through > last_compactable() || !p_.group->quarantine().empty() ||
        !p_.log.holes().empty() || (p_.log.compacted() && p_.log.compacted()->damaged()) ||
        (by_config && !p_.config.compacts()))
      return fail(Errc::kBusy);
    CompactedWriter writer(p_.log);
    const Result<> done = run_pass(task, through, cleared, writer);
    writer.close(task);
    TRY(done);
  } while (p_.log.prefix().index < through);
  return {};
}

Result<> Compaction::run_pass(Task& task, LogIndex through, std::optional<WallTime> cleared,
                              CompactedWriter& writer) {
  const Instant began = p_.runtime.now();
  const auto beginning = [this] {
    return std::tuple(p_.log.prefix(), p_.log.compacted(), p_.config.compacted,
                      p_.config.is_retention_paused);
  };
  const auto before = beginning();
  // Tombstones age from the end of the pass, so no long wait may follow it.
  TRY(p_.snapshots.save_through(task, through));
  if (beginning() != before) return fail(Errc::kBusy);
  const Offset end = through == p_.log.prefix().index
                         ? p_.log.prefix_offset()
                         : TRY(p_.log.read_meta(task, through)).next_offset();
  if (end > first_undecided() || beginning() != before) return fail(Errc::kBusy);
  CompactionPlan plan{.through = through,
                      .forget_below = forget_below_,
                      .delete_retention_ms = p_.config.delete_retention_ms,
                      .is_aborted = aborted_lookup(p_.producers.aborted()),
                      .map_bytes = p_.options.compaction_bytes,
                      .unpacking = p_.codec_limits(),
                      .bytes_per_second = p_.config.cleaner_bytes_per_second,
                      .cleared = cleared.value_or(WallTime{}),
                      .stamp = [this] { return p_.options.clearances->stamp(); }};
  plan.is_sparse = p_.mirroring.may_have_fillers(p_.log.prefix_offset());
  if (p_.runtime.fault_point("compaction.small_map")) plan.map_bytes = 256;
  CompactionPass pass = TRY(compact_log(task, p_.runtime, p_.log, plan, writer));
  CHECK(pass.last.index <= through, "a pass ends within its plan");
  TRY(p_.snapshots.save_through(task, pass.last.index));  // It may have been replaced meanwhile.
  // I-S5: the snapshot must be readable. Saving another takes long, so the pass is then repeated.
  if (const Result<> is_readable = p_.log.snapshot().check(task); !is_readable) {
    TRY(p_.snapshots.save(task));
    return is_readable;
  }
  // The cluster may have paused deletion during the pass.
  if (cleared) TRY(p_.options.clearances->obtain_to_delete(task));
  if (beginning() != before) return fail(Errc::kBusy);

  const ByteCount size_before = p_.log.size_bytes();
  const Offset clean_point = pass.file->state().next_offset;
  const WalSequence installed = p_.log.install_compacted(pass.last, std::move(pass.file));
  p_.runtime.note(kNoteCompact, [&](Note& note) {
    note.says(
            "replaces {} below offset {} (entry {}) by a compacted file; it may forget tombstones "
            "below offset {}",
            p_.key.text(), clean_point.value, pass.last.index.value, plan.forget_below.value)
        .about(subject::entries(p_.key.text(), 0, pass.last.index.value))
        .about(subject::offsets(p_.key.text(), 0, clean_point.value - 1));
  });
  p_.driver.dropped_prefix(p_.key, pass.last.index);
  p_.runtime.log().info(
      "partition", "{}: compacted below offset {} in {} ms: {} of {} bytes remain", p_.name(),
      clean_point.value, (p_.runtime.now() - began).ms(), p_.log.size_bytes(), size_before);
  if (pass.keyless_records + pass.unreadable_batches > 0)
    p_.runtime.log().warn("partition",
                          "{}: compaction keeps {} records without a key, and {} batches whose "
                          "records cannot be decompressed; only retention removes them",
                          p_.name(), pass.keyless_records, pass.unreadable_batches);
  TRY(p_.log.store().wal().wait_durable(task, installed));
  erase_dropped();
  drop_aborted_ranges(clean_point);
  return {};
}

// --- Aborted ranges. A compacted file holds no aborted record, so readers need none for it. ---

void Compaction::drop_aborted_ranges(Offset clean_point) {
  for (const AbortedRange& range : p_.producers.aborted().all())
    if (range.marker < clean_point) aborted_from_ = std::max(aborted_from_, range.marker + 1);
  p_.producers.apply_start(clean_point);
}

}  // namespace taffrail
