// A following leader's appends: the source's batches, fillers for its gaps, and completed rounds.
#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "partition/partition_state.h"
#include "record/builder.h"
#include "record/control.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

const NoteKind kNoteSourceStart("mirror.source_start");

/// One call moves the log's end by at most so many offsets, which take some 8,000 fillers.
constexpr int64_t kMirrorAdvanceMax = int64_t{1} << 44;
constexpr size_t kStopTextBytesMax = 1024;
constexpr Duration kRoundEntryInterval = 60_s;
/// Beyond so many, a copy keeps only the producers with an open transaction.
constexpr size_t kForeignProducersMax = 1000;

Fault invalid_source_batch(const std::string& why) {
  return {PartitionFault::kBatch, why, BatchRefusal{BatchFault::kInvalidRecord, why, {}}};
}

Fault awaiting_replicas() {
  return {PartitionFault::kOverloaded, "earlier entries are waiting to be replicated", {}};
}

const char* flaw_of_source_batch(const BatchView& batch, Offset log_end) {
  if (!batch.check_crc()) return "has a wrong checksum";
  if (!batch.codec() || (batch.is_control() && batch.codec() != Codec::kNone))
    return "has an invalid codec";
  if (batch.base_offset() < Offset(0) || batch.next_offset() - log_end > kMirrorAdvanceMax)
    return "lies too far from the end of the log";
  return nullptr;
}

/// The batches that continue a log, and what is wrong with the one after them.
struct SourceBatches {
  std::vector<std::pair<Slice, BatchView>> batches;
  Offset gap_end;
  std::string flaw;
  MirrorStop stop = MirrorStop::kNone;  ///< Set if another fetch cannot mend the flaw.
};

SourceBatches check_source_batches(const Slice& records, Offset log_end) {
  SourceBatches found;
  BatchWalk walk(records.view());
  for (Offset end = log_end;;) {
    const size_t position = walk.position();
    const Result<std::optional<BatchView>> next = walk.next();
    if (!next) {
      if (next.error().code == Errc::kUnsupported) found.stop = MirrorStop::kOldFormat;
      found.flaw = fmt::format("cannot copy the source's records from offset {}: {}", end.value,
                               next.error().message);
    }
    if (!next || !*next) return found;
    const BatchView& batch = **next;
    const Offset base = batch.base_offset();
    if (const char* flaw = flaw_of_source_batch(batch, log_end)) {
      found.flaw = fmt::format("the source's batch at offset {} {}", base.value, flaw);
      return found;
    }
    if (batch.next_offset() <= log_end && end == log_end) continue;
    if (batch.next_offset() <= end || (base < end && batch.record_count() > 0)) {
      if (end == log_end) found.stop = MirrorStop::kDiverged;
      found.flaw = fmt::format(
          "the source has a batch at offsets {} to {}, but the previous batch ends at offset {}",
          base.value, batch.last_offset().value, end.value - 1);
      // No checksum covers a base offset, so the earlier batch may be the misplaced one.
      found.batches.clear();
      return found;
    }
    if (shows_gap(batch, end)) found.gap_end = shows_gap(batch, base) ? batch.next_offset() : base;
    found.batches.emplace_back(records.sub(position, batch.size_bytes()), batch);
    end = batch.next_offset();
  }
}

// A first copy meets the producers of months within hours, and none of them will write here.
Result<> expire_surplus_producers(PartitionState& replica, const SourceBatches& appended) {
  if (replica.producers.size() + appended.batches.size() <= kForeignProducersMax) return {};
  std::set<ProducerId> ids;
  for (const auto& [bytes, batch] : appended.batches) ids.insert(batch.producer_id());
  if (replica.producers.size() + ids.size() <= kForeignProducersMax) return {};
  PartitionCommand command;
  command.kind = PartitionCommand::Kind::kExpireProducers;
  for (const ProducerId id : ids) {
    const ProducerState* producer = replica.producers.find(id);
    if (producer == nullptr || producer->open != kNoOffset) continue;
    command.producers.emplace_back(id, producer->last_entry);
    if (command.producers.size() < kForeignProducersMax) continue;
    TRY(replica.propose(command));
    command.producers.clear();
  }
  if (!command.producers.empty()) TRY(replica.propose(command));
  return {};
}

// The source knows nothing of the queues here. As in any topic, retention.bytes overrides them,
// and a partition that knows of no queue keeps everything, because its first may be opening.
bool keeps_jobs(const PartitionState& replica) {
  const int64_t most = replica.config.retention_bytes;
  return replica.config.keeps_unfinished &&
         (most < 0 || replica.log.size_bytes() <= static_cast<ByteCount>(most));
}

// Records cannot stay if their marker or tombstone may lie in the gap.
bool may_stay_before_gap(const PartitionState& replica) {
  return !replica.config.compacted && !replica.producers.oldest_open();
}

// Every gap changes `gap_end`, so that a round that began earlier cannot vouch for it.
MirrorState with_gap(MirrorState state, Offset end) {
  state.gap_end = std::max(state.gap_end + 1, end);
  state.is_incomplete = true;
  return state;
}

}  // namespace

bool shows_gap(const BatchView& batch, Offset expected) {
  return batch.base_offset() > expected || batch.record_count() <= batch.last_offset_delta();
}

bool was_compacted(const BatchHeader& batch) {
  return batch.record_count <= batch.last_offset_delta ||
         (batch.attributes & BatchAttributes::kDeleteHorizon) != 0;
}

std::optional<Fault> Mirroring::refuse_ticket(MirrorTicket given) const {
  if (ticket() == given) return std::nullopt;
  return Fault{PartitionFault::kNotLeader, "the partition's leader or role has changed", {}};
}

std::optional<Fault> Mirroring::refuse_copy(MirrorTicket given) {
  if (auto refused = refuse_ticket(given)) return refused;
  if (auto refused = p_.appender.refuse_all()) return refused;
  if (latest().stop != MirrorStop::kNone)
    return Fault{PartitionFault::kReadOnly, latest().stop_text, {}};
  if (is_changing()) return awaiting_replicas();
  return std::nullopt;
}

bool Mirroring::has_records() const {
  return std::max(p_.log_start.visible(), skipped_to_) < p_.log.next_offset();
}

std::optional<Fault> Mirroring::append(MirrorTicket given, const Slice& records, Duration age) {
  if (auto refused = refuse_copy(given)) return refused;
  if (!p_.appender.has_space(p_.log.uncommitted_bytes(), records.size()))
    return awaiting_replicas();
  const SourceBatches found = check_source_batches(records, p_.log.next_offset());
  // A log without records holds no value that a missed tombstone would have deleted.
  const bool had_records = has_records();
  if (!had_records) current_at_ = WallTime{p_.options.clearances->agreed_time().ms - age.ms()};
  bool has_gap = false;
  for (const auto& [bytes, batch] : found.batches) {
    if (shows_gap(batch, p_.log.next_offset()) && !std::exchange(has_gap, true)) {
      if (auto refused = had_records ? refuse_late_gap(age) : std::nullopt) return refused;
      if (!write(with_gap(latest(), found.gap_end), "a gap")) return p_.not_leader();
    }
    if (!put(bytes, batch)) return p_.not_leader();
  }
  if (!expire_surplus_producers(p_, found)) return p_.not_leader();
  if (found.stop != MirrorStop::kNone) return halt(found.stop, found.flaw);
  if (!found.flaw.empty()) return invalid_source_batch(found.flaw);
  return std::nullopt;
}

std::set<Offset> Mirroring::aborts_across_gaps(const Slice& records) const {
  std::set<Offset> aborts;
  Offset gap_end = latest().gap_end;
  Offset end = p_.log.next_offset();
  std::set<ProducerId> ended;
  BatchWalk walk(records.view());
  while (const auto batch = walk.next().value_or(std::nullopt)) {
    if (batch->is_control() && batch->codec() != Codec::kNone) break;  // append() refuses it.
    if (batch->next_offset() <= end) continue;
    if (shows_gap(*batch, end)) gap_end = batch->next_offset();
    end = batch->next_offset();
    const std::optional<EndMarker> marker = read_end_marker(*batch);
    if (!marker || !ended.insert(marker->producer).second || marker->commit) continue;
    const ProducerState* producer = p_.producers.find(marker->producer);
    if (producer != nullptr && producer->open != kNoOffset && producer->open < gap_end)
      aborts.insert(batch->base_offset());
  }
  return aborts;
}

Result<> Mirroring::put(const Slice& bytes, const BatchView& batch) {
  if (batch.record_count() == 0) return fill(batch.next_offset(), batch.max_timestamp());
  TRY(fill(batch.base_offset(), batch.max_timestamp()));
  if (batch.leader_epoch() != latest().source_epoch) {
    MirrorState state = latest();
    if (state.epoch_start < batch.base_offset()) state.previous_epoch = state.source_epoch;
    state.source_epoch = batch.leader_epoch();
    state.epoch_start = batch.base_offset();
    if (state.round_end == kNoOffset) state.round_time = std::max(state.round_time, current_at_);
    TRY(write(state, "an epoch of the source"));
  }
  CHECK(p_.log.next_offset() == batch.base_offset(), "I-F1 a copy keeps its offset");
  TRY(p_.appender.put(bytes));
  return {};
}

Result<> Mirroring::fill(Offset to, int64_t timestamp_ms) {
  while (p_.log.next_offset() < to) {
    const auto count =
        static_cast<int32_t>(std::min<int64_t>(to - p_.log.next_offset(), INT32_MAX));
    BatchBuilder filler({.max_timestamp_ms = timestamp_ms, .last_offset_delta = count - 1});
    TRY(p_.appender.put(filler.finish()));
  }
  return {};
}

// I-F2: the source keeps a tombstone or a marker for delete.retention.ms. One that was written
// after this log was last current can be in a gap only once that time has passed. The policy does
// not count, because the source may have compacted only for a while.
std::optional<Fault> Mirroring::refuse_late_gap(Duration fetch_age) {
  if (wanted_.is_recovered()) return std::nullopt;
  const WallTime now = p_.options.clearances->agreed_time();
  const int64_t age_ms = now.ms - std::max(current_at_, latest().round_time).ms;
  if (age_ms <= p_.config.delete_retention_ms) return std::nullopt;
  std::optional<Fault> refused = refuse_unless_accepted(
      MirrorStop::kMissedTombstones,
      fmt::format("the source has compacted records from offset {} on, and may have removed "
                  "tombstones: this copy was last current {} ms ago, and delete.retention.ms is {}",
                  p_.log.next_offset().value, age_ms, p_.config.delete_retention_ms));
  if (!refused) current_at_ = WallTime{now.ms - fetch_age.ms()};
  return refused;
}

// A transaction whose marker lies in the gap would share the outcome of its producer's next one.
std::optional<Fault> Mirroring::refuse_unless_accepted(MirrorStop why, const std::string& text) {
  if (!latest().accepts_gap) return halt(why, text);
  if (!has_applied_batches()) return awaiting_replicas();
  const std::optional<Offset> open = p_.producers.oldest_open();
  if (!open) return std::nullopt;
  return halt(why, fmt::format("{}; the gap cannot be accepted, because a transaction is open from "
                               "offset {}",
                               text, open->value));
}

void Mirroring::note_level(MirrorTicket given, Offset start, Offset stable) {
  const Offset below = std::min(stable, latest().gap_end);
  marked_ = {given, start, below};
  if (p_.producers.oldest_open().value_or(below) < below) p_.retention.check_soon();
}

// An old commit marker is removed together with the last record of its transaction, which may have
// been copied a moment before. Without its producer the record reads as committed. That is right
// (I-F1), because an abort marker outlives its records by the time that refuse_late_gap() allows.
// If that time was lower for a while, or the source was damaged or far behind with compaction on
// one replica, a Comparison has shown only that the record is replaced.
void Mirroring::forget_unmarked() {
  if (!marked_ || !p_.config.compacted) return;
  const auto [given, start, below] = *marked_;
  if (p_.producers.oldest_open().value_or(below) >= below || refuse_copy(given)) return;
  PartitionCommand command;
  command.kind = PartitionCommand::Kind::kExpireProducers;
  for (const auto& [id, producer] : p_.producers.applied())
    if (producer.open >= std::max(start, Offset(0)) && producer.newest() != nullptr &&
        producer.newest()->base_offset < below && command.producers.size() < kForeignProducersMax)
      command.producers.emplace_back(id, producer.last_entry);
  // The command spares a producer whose marker or next batch is still to be applied.
  if (!command.producers.empty()) (void)p_.propose(command);
}

std::optional<Fault> Mirroring::doubt_tail(MirrorTicket given) {
  if (auto refused = refuse_ticket(given)) return refused;
  if (!write(with_gap(latest(), Offset(0)), "a tail without proof")) return p_.not_leader();
  return std::nullopt;
}

// --- Stops.

std::optional<Fault> Mirroring::stop(MirrorTicket given, MirrorStop why, std::string text) {
  if (auto refused = refuse_ticket(given)) return refused;
  if (latest().stop == why || latest().stop == MirrorStop::kDiverged) return std::nullopt;
  MirrorState state = latest();
  state.stop = why;
  state.stop_text = text.substr(0, why == MirrorStop::kNone ? 0 : kStopTextBytesMax);
  if (!write(state, why == MirrorStop::kNone ? "the end of a stop" : "a stop"))
    return p_.not_leader();
  if (why != MirrorStop::kNone)
    p_.runtime.log().warn("mirror", "{}: copying has stopped: {}", p_.name(), state.stop_text);
  return std::nullopt;
}

Fault Mirroring::halt(MirrorStop why, const std::string& text) {
  return stop({p_.term, wanted_.serial}, why, text)
      .value_or(Fault{PartitionFault::kReadOnly, text, {}});
}

// --- Records that the source has deleted.

std::optional<Fault> Mirroring::skip_to(Task& task, MirrorTicket given, Offset to,
                                        Instant deadline) {
  const PartitionState::Use use(p_);
  if (auto refused = refuse_copy(given)) return refused;
  bool has_census = false;
  if (to > p_.log.next_offset() && has_records() && !wanted_.has_own_retention) {
    has_census = keeps_jobs(p_) && !may_stay_before_gap(p_) && p_.queues.take_census(task);
    if (const Result<Clearance> cleared = p_.options.clearances->obtain_to_delete(task); !cleared)
      return Fault{PartitionFault::kTimedOut,
                   fmt::format("cannot move the log start yet: {}", cleared.error().text()),
                   {}};
    if (auto refused = refuse_copy(given)) return refused;
  }
  if (auto refused = begin_skipping(to, has_census)) return refused;
  // Wait in short steps, because stopping the partition waits for this call.
  while (ticket() == given && is_changing()) {
    if (task.cancelled() || p_.runtime.now() >= deadline)
      return Fault{PartitionFault::kTimedOut, "the new log start is not committed yet", {}};
    (void)p_.applier.wait(task, std::min(deadline, p_.runtime.now() + 100_ms));
  }
  return refuse_ticket(given);
}

std::optional<Fault> Mirroring::begin_skipping(Offset to, bool has_census) {
  const Offset end = p_.log.next_offset();
  if (to <= end) return std::nullopt;
  if (to - end > kMirrorAdvanceMax)
    return invalid_source_batch(
        fmt::format("the source starts at offset {}, too far from the end of the log", to.value));
  const bool has_begun = has_records() || latest().round_end != kNoOffset;
  const std::string loss = fmt::format(
      "the source has deleted offsets {} to {} before they were copied", end.value, to.value - 1);
  if (wanted_.has_own_retention && has_begun)
    if (auto refused = refuse_unless_accepted(MirrorStop::kMissedRecords, loss)) return refused;
  if (p_.config.keeps_unfinished && !(p_.owner.log_start_is_current() && has_applied_batches()))
    return awaiting_replicas();
  const bool may_have_jobs = has_records() && keeps_jobs(p_);
  const bool has_jobs = may_have_jobs && p_.queues.oldest_needed() < end;
  const bool may_stay = may_stay_before_gap(p_);
  if (has_jobs && !may_stay && !latest().accepts_gap)
    return halt(MirrorStop::kMissedRecords,
                loss + "; accepting the gap deletes records that a queue here has not finished");
  MirrorState state = with_gap(latest(), to);
  state.missed_end = to;
  state.is_skipping = wanted_.has_own_retention ? !has_records() : !(may_have_jobs && may_stay);
  if (state.is_skipping && may_have_jobs && !has_census && !state.accepts_gap)
    return Fault{PartitionFault::kTimedOut,
                 loss + "; a queue that needs the earlier records may still be opening",
                 {}};
  if (!write(state, "uncopied records") || !(state.is_skipping ? finish_skipping() : fill(to, 0))) {
    wake();
    return p_.not_leader();
  }
  if (has_begun) p_.runtime.log().warn("mirror", "{}: {}", p_.name(), loss);
  return std::nullopt;
}

// The start moves first. Forgetting an open transaction would otherwise show its records as
// committed.
Result<> Mirroring::finish_skipping() {
  MirrorState state = latest();
  const bool may_have_producers = p_.log.next_offset() > Offset(0);
  TRY(fill(state.missed_end, 0));
  TRY(propose_start(state.missed_end, p_.log.last_index() + 1));
  state.is_skipping = false;
  state.source_epoch = state.previous_epoch = -1;
  TRY(write(state, "a new log start", may_have_producers));
  skipped_to_ = state.missed_end;
  return {};
}

Result<> Mirroring::propose_start(Offset start, LogIndex first) {
  PartitionCommand command;
  command.start = start;
  command.first = first;
  TRY(p_.propose(command));
  p_.runtime.note(kNoteSourceStart, [&](Note& note) {
    note.says("proposes to delete {} below offset {}, where its source starts", p_.key.text(),
              start.value)
        .about(subject::offsets(p_.key.text(), 0, start.value - 1));
  });
  return {};
}

void Mirroring::remember_tail(Task& task, Offset start) {
  const std::optional<MirrorTicket> given = ticket();
  const Offset end = p_.log.next_offset();
  if (!given || start < end || !has_records() || latest().tail_end == end) return;
  const auto read = p_.log.read_batches(task, end - 1, end, 1);
  const auto batch = read && !read->empty() ? BatchView::of(read->front()) : std::nullopt;
  if (ticket() != given || !batch) return;
  MirrorState state = latest();
  state.tail_end = batch->next_offset();
  state.tail_crc = was_compacted(batch->header()) ? 0 : static_cast<int32_t>(batch->crc());
  (void)write(state, "its last batch");
}

// The next round repeats a move that fails.
void Mirroring::follow_source_start(Task& task) {
  if (!source_start_) return;
  auto [given, start] = *std::exchange(source_start_, std::nullopt);
  remember_tail(task, start);
  const bool takes_census = keeps_jobs(p_);
  if (takes_census && p_.queues.oldest_needed() <= p_.log_start.visible()) return;
  if (takes_census && !p_.queues.take_census(task)) {
    // A census can outlast a round, and the rest of housekeeping must still get its turn.
    source_start_.reset();
    return;
  }
  if (!p_.options.clearances->obtain_to_delete(task)) return;
  if (ticket() != given || latest().stop != MirrorStop::kNone) return;
  if (keeps_jobs(p_)) start = std::min(start, takes_census ? p_.queues.oldest_needed() : Offset(0));
  if (start > p_.log_start.visible()) (void)propose_start(start, p_.log_start.entry_of(start));
}

// --- Rounds.

std::optional<Fault> Mirroring::complete(MirrorTicket given, const Round& round) {
  if (auto refused = refuse_ticket(given)) return refused;
  MirrorState state = latest();
  if (state.stop != MirrorStop::kNone || round.end < Offset(0) ||
      round.end > p_.owner.view().last_stable)
    return std::nullopt;
  current_at_ = std::max(current_at_, round.began);
  if (const Offset start = std::min(round.start, round.end);
      !wanted_.has_own_retention && start > p_.log_start.visible()) {
    source_start_ = {given, start};
    p_.retention.check_soon();
  }
  if (round.gap_end == state.gap_end) state.is_incomplete = state.accepts_gap = false;
  const int64_t age_ms = std::abs(round.began.ms - state.round_time.ms);
  // A new leader judges gaps by the time in the log, so that must not grow old while nothing
  // changes.
  const bool is_due =
      state != latest() || state.round_end == kNoOffset ||
      (p_.config.compacted && age_ms > p_.config.delete_retention_ms / 2) ||
      (round.end > state.round_end &&
       age_ms >= drawn_limit(p_.runtime, "mirror.round_entries", kRoundEntryInterval, {}).ms());
  state.round_end = std::max(state.round_end, round.end);
  state.round_time = round.began;
  if (is_due && !write(state, "a completed round")) return p_.not_leader();
  return std::nullopt;
}

}  // namespace taffrail
