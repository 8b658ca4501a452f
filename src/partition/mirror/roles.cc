// What a role allows, and how a leader changes the role in its log. Each step is derived from the
// log and the metadata alone, so a new leader continues where the last one stopped.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "partition/partition_state.h"
#include "partition/stand_ins.h"
#include "record/control.h"

namespace taffrail {
namespace {

const NoteKind kNoteMirrorState("mirror.state");
const NoteKind kNoteMirrorUnsure("mirror.unsure");
const NoteKind kNoteForkAbort("mirror.abort");

constexpr size_t kExpiredPerEntryMax = 1000;

const char* role_in_words(MirrorRole role) {
  if (role == MirrorRole::kWritable) return "writable";
  return role == MirrorRole::kSealed ? "sealed" : "following";
}

MirrorState without_copying(MirrorState state) {
  state.is_forking = state.is_skipping = state.is_incomplete = state.accepts_gap = false;
  state.stop = MirrorStop::kNone;
  state.stop_text.clear();
  return state;
}

// For a change that neither begins nor ends the copying. The log ends at `end`.
MirrorState with_wanted_role(MirrorState state, const TopicMirror& wanted, Offset end) {
  if (wanted.serial <= state.serial) return state;
  if (wanted.role != MirrorRole::kFollowing) {
    state.role = wanted.role;
    if (wanted.since > state.since) state.fork = state.fork_stable = end;
    state.since = std::max(state.since, wanted.since);
  } else if (state.role == MirrorRole::kFollowing) {
    if (wanted.resumed > state.serial && state.stop != MirrorStop::kDiverged) {
      state.stop = MirrorStop::kNone;
      state.stop_text.clear();
    }
    if (wanted.gap_accepted > state.serial) state.accepts_gap = true;
  }
  state.serial = wanted.serial;
  return state;
}

}  // namespace

const MirrorState& Mirroring::latest() const { return newest().state; }

MirrorRole Mirroring::role() const {
  const MirrorState& state = latest();
  return state.serial > wanted_.serial ? state.role : std::max(state.role, wanted_.role);
}

std::optional<MirrorTicket> Mirroring::ticket() const {
  const auto follows = [this](const MirrorHistory::Period& period) {
    return period.state.role == MirrorRole::kFollowing && period.state.serial == wanted_.serial &&
           !period.is_unsure;
  };
  if (!p_.owner.is_leader() || !follows(applied_) || !follows(newest())) return std::nullopt;
  return MirrorTicket{p_.term, wanted_.serial};
}

// --- What the role allows.

bool Mirroring::is_changing() const {
  return newest().is_unsure || latest().is_skipping || p_.applier.last().index < forgotten_at_;
}

bool Mirroring::has_foreign_producers() const {
  return latest().role == MirrorRole::kFollowing || latest().is_forking;
}

std::optional<Fault> Mirroring::refuse_write() const {
  const bool log_lags = wanted_.serial > latest().serial;
  const MirrorRole final_role = log_lags ? wanted_.role : role();
  if (final_role == MirrorRole::kWritable || latest().is_forking) {
    const bool lacks_fork = log_lags && wanted_.since > latest().since;
    if (role() == MirrorRole::kWritable && !lacks_fork && !is_changing()) return std::nullopt;
    return Fault{PartitionFault::kOverloaded, "the partition is changing its role; retry", {}};
  }
  std::string why = "follows a mirror, or is being undeleted or restored";
  if (final_role == MirrorRole::kSealed)
    why = "is sealed for a move to another cluster";
  else if (!wanted_.mirror.empty())
    why = fmt::format("follows the mirror {}", wanted_.mirror);
  return Fault{PartitionFault::kReadOnly,
               fmt::format("topic {} is read-only because it {}", p_.topic_name, why),
               {}};
}

// A batch that was stored before the seal must not be reported as refused.
std::optional<Fault> Mirroring::refuse_batch(const BatchView& batch) const {
  std::optional<Fault> refused = refuse_write();
  if (refused && batch.has_producer() && !has_foreign_producers() && !is_changing() &&
      p_.producers.check(batch).kind == ProducerVerdict::Kind::kDuplicate)
    return std::nullopt;
  return refused;
}

bool Mirroring::allows_marker(ProducerId producer) const {
  if (role() == MirrorRole::kWritable) return true;
  const ProducerState* state = p_.producers.find(producer);
  return !has_foreign_producers() && state != nullptr && state->open != kNoOffset;
}

bool Mirroring::follows_with_own_retention() const {
  return latest().role == MirrorRole::kFollowing && wanted_.role == MirrorRole::kFollowing &&
         latest().since == wanted_.since && wanted_.has_own_retention;
}

bool Mirroring::allows_retention() const {
  return role() == MirrorRole::kWritable ||
         (follows_with_own_retention() && latest().stop == MirrorStop::kNone);
}

// The source's configs were read and stored after the records below a round's end were written. A
// later record may belong to a time in which the source's topic was no longer compacted (I-F2).
Offset Mirroring::compactable_end() const {
  if (role() == MirrorRole::kWritable) return Offset(INT64_MAX);
  const bool has_round = applied().role == MirrorRole::kFollowing && !applied_.is_unsure &&
                         wanted_.role == MirrorRole::kFollowing && applied().since == wanted_.since;
  return has_round ? std::max(applied().round_end, Offset(0)) : Offset(0);
}

// --- The state.

void Mirroring::set_wanted(const TopicMirror& wanted) {
  if (wanted.serial == wanted_.serial) return;
  wanted_ = wanted;
  p_.compaction.on_config_change();
  wake();
  report_change();
}

void Mirroring::report_change() const {
  if (p_.owner.is_leader() && p_.owner.on_mirror_change) p_.owner.on_mirror_change(p_.owner);
}

void Mirroring::take(LogIndex index, const MirrorState& state, bool is_unsure) {
  const auto before = std::tuple(ticket(), applied().serial, applied().stop);
  // An unsure state keeps the index of the first lost entry, below which it is true.
  if (!is_unsure || !applied_.is_unsure) history_.add(index, state, is_unsure);
  applied_ = history_.newest();
  if (unapplied_ != nullptr && unapplied_->last <= index) unapplied_.reset();
  wake();
  if (before != std::tuple(ticket(), applied().serial, applied().stop)) report_change();
}

void Mirroring::apply(const PartitionCommand& command, LogIndex index) {
  if (command.forgets_producers) {
    p_.producers.forget_all();
    p_.transactions.on_producers_forgotten();
  }
  take(index, *command.mirror, /*is_unsure=*/false);
}

void Mirroring::lose(LogIndex index) {
  if (!is_used()) return;
  p_.runtime.note(kNoteMirrorUnsure, [&](Note& note) {
    note.says("may have lost a change of the role of {} at entry {}", p_.key.text(), index.value)
        .about(subject::entries(p_.key.text(), index.value, index.value));
  });
  take(index, applied(), /*is_unsure=*/true);
}

void Mirroring::restore(MirrorHistory history) {
  history_ = std::move(history);
  applied_ = history_.newest();
  unapplied_.reset();
}

void Mirroring::expect(LogIndex index, const MirrorState& state, bool is_unsure) {
  unapplied_ = std::make_unique<MirrorHistory::Period>(
      MirrorHistory::Period{index, index, state, is_unsure});
}

void Mirroring::speculate(const Entry& entry) {
  // The speculation about later batches rests on producers that will have been forgotten.
  if (forgotten_at_ != LogIndex{}) forgotten_at_ = entry.meta.index;
  if (entry.meta.kind != EntryKind::kCommand) return;
  const Result<PartitionCommand> command = PartitionCommand::decode(entry.payload);
  if (!command || command->kind == PartitionCommand::Kind::kGiveUp) {
    if (is_used()) expect(entry.meta.index, latest(), /*is_unsure=*/true);
  } else if (command->kind == PartitionCommand::Kind::kMirror) {
    expect(entry.meta.index, *command->mirror, /*is_unsure=*/false);
    if (command->forgets_producers) forgotten_at_ = entry.meta.index;
  }
}

void Mirroring::end_leadership() {
  unapplied_.reset();
  forgotten_at_ = {};
  current_at_ = {};
  skipped_to_ = {};
  source_start_.reset();
  marked_.reset();
}

Result<> Mirroring::write(const MirrorState& state, std::string_view why, bool forgets_producers) {
  PartitionCommand command;
  command.kind = PartitionCommand::Kind::kMirror;
  command.mirror = std::make_shared<const MirrorState>(state);
  command.forgets_producers = forgets_producers;
  TRY(p_.propose(command));
  if (!p_.owner.is_leader()) return fail(Errc::kNotLeader);
  const LogIndex index = p_.log.last_index();
  expect(index, *command.mirror, /*is_unsure=*/false);
  if (forgets_producers) forgotten_at_ = index;
  must_restate_ = false;
  p_.runtime.note(kNoteMirrorState, [&](Note& note) {
    const std::string id = p_.key.text();
    const int64_t end = p_.log.next_offset().value;
    note.says(
            "records {} in {} at offset {} (entry {}): {} by serial {}, source epoch {}, the last "
            "round ends at {} and the last gap at {}{}{}{}",
            why, id, end, index.value, role_in_words(latest().role), latest().serial,
            latest().source_epoch, latest().round_end.value, latest().gap_end.value,
            forgets_producers ? "; it forgets all producers" : "",
            latest().stop == MirrorStop::kNone ? "" : "; stopped: ", latest().stop_text)
        .about(subject::offsets(id, end, end))
        .about(subject::entries(id, index.value, index.value));
  });
  return {};
}

Result<EntryId> Mirroring::restate() {
  TRY(write(latest(), "its unchanged role"));
  return p_.log.last();
}

void Mirroring::restate_soon() {
  must_restate_ = is_used();
  wake();
}

// --- The leader's steps.

bool Mirroring::has_step() const {
  return p_.owner.is_leader() && (wanted_.serial > latest().serial || latest().is_forking ||
                                  latest().is_skipping || newest().is_unsure || must_restate_);
}

bool Mirroring::has_applied_batches() const {
  return p_.applier.next_offset() >= p_.log.next_offset() &&
         p_.applier.last().index >= forgotten_at_;
}

void Mirroring::wake() {
  if (!has_step() || std::exchange(is_stepping_, true)) return;
  p_.runtime.spawn(p_.scope, "partition/role", [this](Task& task) {
    while (has_step() && !task.cancelled())
      if (!step()) (void)p_.applier.wait(task, p_.runtime.now() + 100_ms);
    is_stepping_ = false;
  });
}

Result<> Mirroring::step() {
  if (newest().is_unsure) return replace_unsure_state();
  const MirrorState& state = latest();
  if (state.is_skipping) return finish_skipping();
  const bool is_new = wanted_.serial > state.serial;
  const bool wants_copy = wanted_.role == MirrorRole::kFollowing;
  const bool begins = is_new && wants_copy && wanted_.since != state.since;
  const bool ends = is_new && state.role == MirrorRole::kFollowing && (begins || !wants_copy);
  if (!begins && !ends && !state.is_forking)
    return write(with_wanted_role(state, wanted_, p_.log.next_offset()), "the wanted role");
  // The role admits no records meanwhile, so this wait ends with all open transactions known.
  if (!has_applied_batches()) return fail(Errc::kBusy);
  return ends || state.is_forking ? promote() : begin_following();
}

// The lost command may have been a promotion. Repeating that would abort local transactions and
// forget local producers, so it is repeated only for producers that were last seen before the loss.
Result<> Mirroring::replace_unsure_state() {
  MirrorState state = latest();
  const bool ends_copying = has_foreign_producers() && wanted_.serial > state.serial &&
                            wanted_.role != MirrorRole::kFollowing;
  if (ends_copying) {
    if (unapplied_ != nullptr || !has_applied_batches()) return fail(Errc::kBusy);
    PartitionCommand expiry;
    expiry.kind = PartitionCommand::Kind::kExpireProducers;
    for (const auto& [id, producer] : p_.producers.applied()) {
      if (producer.last_entry.index > applied_.last) continue;
      if (producer.open != kNoOffset) TRY(abort_at_fork(id, producer));
      expiry.producers.emplace_back(id, p_.producers.find(id)->last_entry);
      if (expiry.producers.size() == kExpiredPerEntryMax) break;
    }
    if (!expiry.producers.empty()) {
      TRY(p_.propose(expiry));
      if (p_.owner.is_leader()) forgotten_at_ = p_.log.last_index();
      return fail(Errc::kBusy);
    }
    // Too high a fork would hide writes to the source. Without `fork_stable`, a rescue copies all.
    if (!state.is_forking) state.fork = state.round_end;
  }
  const Offset end = p_.log.next_offset();
  if (wanted_.serial > state.serial) {
    if (wanted_.since != state.since)
      state = {.role = wanted_.role, .since = wanted_.since};
    else if (wanted_.role != MirrorRole::kFollowing)
      state = without_copying(state);
    state = with_wanted_role(state, wanted_, end);
  }
  if (state.is_forking) return fail(Errc::kBusy);  // The metadata has yet to show the promotion.
  state.source_epoch = state.previous_epoch = -1;
  state.round_end = kNoOffset;
  if (state.since > 0) state.gap_end = std::max(state.gap_end + 1, end);
  state.is_skipping = state.is_skipping && end <= state.missed_end;
  state.is_incomplete = state.role == MirrorRole::kFollowing;
  return write(state, "a replacement for its lost state");
}

Result<> Mirroring::begin_following() {
  MirrorState state{.role = MirrorRole::kFollowing,
                    .serial = wanted_.serial,
                    .since = wanted_.since,
                    .round_time = p_.options.clearances->agreed_time(),
                    .gap_end = latest().gap_end,
                    .accepts_gap = wanted_.gap_accepted > wanted_.since};
  const int64_t end = p_.log.next_offset().value;
  // I-F2: an old primary has missed the tombstones of all the time since its source took over.
  if (end > 0 && wanted_.promoted_at != WallTime{})
    state.round_time = std::min(state.round_time, wanted_.promoted_at);
  const auto partition = static_cast<size_t>(p_.key.partition);
  const std::vector<int64_t>& firsts = wanted_.first_offsets;
  if (end > 0 && partition < firsts.size() && firsts[partition] != end)
    state.stop_text = fmt::format("this log ends at offset {}, but the source forked from it at {}",
                                  end, firsts[partition]);
  else if (const std::optional<Offset> open = p_.producers.oldest_open())
    state.stop_text = fmt::format("a local transaction is open from offset {}", open->value);
  if (!state.stop_text.empty()) state.stop = MirrorStop::kDiverged;
  return write(state, "the beginning of copying", state.stop == MirrorStop::kNone);
}

// The first entry keeps a later leader from copying past the markers, whatever its metadata says.
Result<> Mirroring::promote() {
  MirrorState state = latest();
  if (!state.is_forking) {
    state.role = MirrorRole::kSealed;
    state.is_forking = true;
    state.fork = p_.log.next_offset();
    state.fork_stable = p_.producers.oldest_open().value_or(state.fork);
    // A rescue begins there, and a stopped copy cannot tell from where its source differs.
    if (state.stop != MirrorStop::kNone) state.fork_stable = Offset(0);
    TRY(write(state, "the fork"));
  }
  for (const auto& [id, producer] : p_.producers.applied())
    if (producer.open != kNoOffset) TRY(abort_at_fork(id, producer));
  state = without_copying(state);
  state.role = MirrorRole::kWritable;
  if (wanted_.role != MirrorRole::kFollowing)
    state = with_wanted_role(state, wanted_, p_.log.next_offset());
  // I-F4: a local producer may have the id of one of the source's.
  return write(state, "the promotion", /*forgets_producers=*/true);
}

Result<> Mirroring::abort_at_fork(ProducerId id, const ProducerState& producer) {
  if (p_.appender.refuse_all()) return fail(Errc::kNotLeader);
  const EndMarker marker{id, producer.epoch, false, epoch_in_marker(producer.coordinator)};
  TRY(p_.appender.put(make_end_marker(marker, p_.options.clearances->stamp().ms)));
  p_.runtime.log().warn("mirror",
                        "{}: the promotion aborts the transaction that the source's producer {} "
                        "has had open since offset {}",
                        p_.name(), id.value, producer.open.value);
  p_.runtime.note(kNoteForkAbort, [&](Note& note) {
    note.says("aborts the transaction of producer {}, open in {} from offset {} to the fork",
              id.value, p_.key.text(), producer.open.value)
        .about(subject::producer(id.value))
        .about(
            subject::offsets(p_.key.text(), producer.open.value, p_.log.next_offset().value - 1));
  });
  return {};
}

}  // namespace taffrail
