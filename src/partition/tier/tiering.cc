// The replicated state: how kTier commands are appended, applied, saved and cut.
#include "partition/tier/tiering.h"

#include "partition/partition_state.h"
#include "partition/tier/coverage.h"

namespace taffrail {
namespace {

const NoteKind kNoteTierState("tier.state");

}  // namespace

std::shared_ptr<const TierState> Tiering::applied() const { return state_; }

Offset Tiering::local_start() const {
  if (!state_) return std::max(p_.log_start.visible(), p_.log.start_offset());
  const Offset high = p_.group != nullptr ? p_.group->commit_offset() : Offset(0);
  return std::max(
      {p_.log_start.visible(), p_.log.start_offset(), std::min(state_->local_start, high)});
}

bool Tiering::has_cold_records() const { return p_.log_start.visible() < local_start(); }

void Tiering::wake_readers() { p_.wake_watches(); }

// I-O1: after a cut, the log replays commands that are older than its own beginning, and the one
// that moved the beginning may never follow. Such a command must not make cold records unreachable.
void Tiering::apply(std::shared_ptr<const TierState> next, LogIndex index) {
  const Offset start = p_.log_start.requested().start;
  if (state_ && std::max(start, next->local_start) < state_->local_start) {
    index_ = kUnsure;
    if (!table_covers(*next, start, state_->local_start)) return;
    const auto raised = std::make_shared<TierState>(*next);
    raised->local_start = state_->local_start;
    raised->local_first = state_->local_first;
    next = raised;
  }
  state_ = std::move(next);
  index_ = index;
  compaction_waits_since_.reset();
  p_.producers.apply_start(state_->local_start);
  p_.log_start.resume();
  p_.log_start.wake_waiters();
}

void Tiering::encode(ByteWriter& out) const {
  out.i64(index_.value);
  write_tier_state(out, *state_);
}

void Tiering::restore(const Saved& saved) {
  std::tie(index_, state_) = saved.empty() ? Saved::value_type() : saved.back();
}

// A table only grows while it has cold records, so the newest one serves every earlier local start.
void Tiering::cut(Saved& saved, LogIndex prefix, Offset start) {
  if (saved.empty() || saved.back().first <= prefix) return;
  const auto state = std::make_shared<TierState>(*saved.back().second);
  state->local_start = std::min(state->local_start, start);
  state->local_first = std::min(state->local_first, prefix + 1);
  saved.back() = {kUnsure, state};
}

// Returns when the applied state is the newest in the log. It waits in short steps, because
// stopping the partition waits for this call.
Result<> Tiering::await_applied(Task& task, Term term, Instant deadline) {
  for (;;) {
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (!p_.owner.is_leader() || p_.term != term)
      return fail(Errc::kNotLeader, "the partition's leader has changed");
    if (p_.owner.log_start_is_current() &&
        (proposed_.term != term || proposed_.index <= p_.applier.last().index))
      return {};
    if (p_.runtime.now() >= deadline)
      return fail(Errc::kTimedOut, "the partition's replicas do not commit its table");
    (void)p_.applier.wait(task, std::min(deadline, p_.runtime.now() + 100_ms));
  }
}

Result<> Tiering::propose(const TierState& state) {
  PartitionCommand command;
  command.kind = PartitionCommand::Kind::kTier;
  command.tier = std::make_shared<const TierState>(state);
  TRY(p_.propose(command));
  proposed_ = p_.log.last();
  p_.runtime.note(kNoteTierState, [&](Note& note) {
    note.says(
            "records in entry {} that {} is uploaded below offset {} (line {:x}, generation {}), "
            "and local from offset {}",
            proposed_.index.value, p_.key.text(), state.uploaded_end().value, state.line,
            state.generation, state.local_start.value)
        .about(subject::entries(p_.key.text(), proposed_.index.value, proposed_.index.value));
  });
  return {};
}

Result<> Tiering::settle(Task& task, Term term, const std::function<Result<>(TierState&)>& edit,
                         Instant deadline) {
  const PartitionState::Use use(p_);
  TRY(await_applied(task, term, deadline));
  TierState state = state_ ? *state_ : TierState{};
  TRY(edit(state));
  if (state_ && state == *state_ && !is_unsure()) return {};
  // Such a leader would write its loss over the tables of the others.
  if (p_.log_start.hand_over_gap()) return fail(Errc::kNotLeader, "the leader is handing over");
  TRY(propose(state));
  return await_applied(task, term, deadline);
}

Result<> Tiering::change(Task& task, Term term, const std::function<Result<>(TierState&)>& edit,
                         Instant deadline) {
  const auto if_sure = [&](TierState& state) -> Result<> {
    if (is_unsure()) return fail(Errc::kBusy, "the partition's table is being recovered");
    return edit(state);
  };
  return settle(task, term, if_sure, deadline);
}

// Any first part of these entries may commit. The table precedes the fillers that it hides, and a
// log that reaches the borrowed end lacks at most the entry that removes them.
Result<> Tiering::borrow(Task& task, Term term, const TierState& borrowed, Offset start,
                         Instant deadline) {
  const Offset end = borrowed.borrowed_end;
  constexpr Offset kFillableEnd{int64_t{1} << 44};
  if (start > end || end > kFillableEnd || !table_covers(borrowed, start, end))
    return fail(Errc::kCorrupt, "the backup's table does not match its offsets");
  const auto edit = [&](TierState& state) -> Result<> {
    if (!p_.mirroring.ticket()) return fail(Errc::kNotLeader, "the partition's role has changed");
    const bool has_begun = state.borrowed_end == end && !is_unsure();
    if (has_begun && (state.local_first > LogIndex{} || p_.log.next_offset() > end)) return {};
    if (!has_begun) {
      if (p_.log.next_offset() > end) return fail(Errc::kInvalid, "the partition has records");
      PartitionCommand begin;
      begin.start = start;
      TRY(p_.mirroring.fill(start, 0));
      TRY(p_.propose(begin));
      state = borrowed;
      state.local_start = end;
      state.local_first = {};
      TRY(propose(state));
    }
    TRY(p_.mirroring.fill(end, 0));
    state.local_first = p_.log.last_index() + 1;
    return {};
  };
  return settle(task, term, edit, deadline);
}

}  // namespace taffrail
