#include "partition/cleanup/log_start.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "partition/partition_state.h"
#include "partition/tier/coverage.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteLogStart("partition.log_start");
const NoteKind kNoteDeleteRecords("partition.delete_records");

// I-R12: whether a hole may hide the voters that are in force at entry `last`. The log's state
// holds the newest membership of its segments, and each membership names the voters before it.
bool may_hide_voters(const Log& log, const LogView& view, LogIndex last) {
  const auto known = view.memberships();
  const auto next = std::ranges::upper_bound(known, last, {}, &LogView::Membership::index);
  if (next == known.begin() || next == known.end() || view.configuration().members().size() == 1)
    return false;
  const LogView::Membership& assumed = *std::prev(next);
  const auto& voters = next->value.joint() ? next->value.old_voters : next->value.voters;
  return (assumed.value.joint() || assumed.value.voters != voters) &&
         std::ranges::any_of(log.holes(), [&](const auto& hole) {
           return hole.first <= last && assumed.index + 1 < hole.second;
         });
}

}  // namespace

Offset LogStart::visible() const {
  const Offset start = p_.log.start_offset();
  if (p_.tiering.has_dropped() || p_.config.is_tiered) {
    const Offset total = requested_ ? requested_->start : Offset(0);
    // I-O1: only a command deletes cold records. The table may be lost, or older than their drop.
    if (total < start) return total;
  }
  if (!requested_ || requested_->start <= start || p_.group == nullptr) return start;
  // A snapshot may hold a start that this replica does not yet know to be committed.
  return std::max(start, std::min(requested_->start, p_.group->commit_offset()));
}

Offset LogStart::carried_out() const { return std::min(visible(), p_.log.start_offset()); }

LogIndex LogStart::entry_of(Offset start) const {
  const bool is_cold =
      (p_.tiering.applied() || p_.config.is_tiered) && start < p_.tiering.local_start();
  return is_cold ? LogIndex{} : p_.log.first_needed(start);
}

bool LogStart::has_gap() const {
  if (!p_.config.is_tiered && !p_.tiering.has_dropped()) return false;
  const auto table = p_.tiering.applied();
  const Offset local = p_.tiering.local_start();
  return requested().start < local && !(table && table_covers(*table, requested().start, local));
}

// The pause lets the partition work if all replicas have the gap.
bool LogStart::hand_over_gap() {
  if (!has_gap() || !p_.owner.is_leader()) return false;
  if (p_.runtime.now() >= hands_over_from_)
    p_.appender.hand_over("lacks a part of the table of objects");
  if (p_.role == Role::kLeader && !p_.group->raft().transferring_to()) return false;
  hands_over_from_ = p_.runtime.now() + 60_s;
  return true;
}

// A borrowed local start has no entry until the log reaches it.
PartitionCommand LogStart::target() const {
  PartitionCommand target = requested();
  if (const auto tier = p_.tiering.applied(); tier && tier->local_first > LogIndex{}) {
    target.start = std::max(target.start, tier->local_start);
    target.first = std::max(target.first, tier->local_first);
  }
  return target;
}

void LogStart::apply(PartitionCommand command) {
  // Two commands may have been proposed on the same start, so the later one may delete less.
  if (requested_) {
    command.start = std::max(command.start, requested_->start);
    command.first = std::max(command.first, requested_->first);
  }
  requested_ = command;
  pending_ = target();
  p_.producers.apply_start(command.start);
  p_.housekeeping_wake.notify_all();
}

// A crash may have come between the snapshot and the move, and the command is not replayed.
void LogStart::restore(const PartitionCommand& requested) {
  requested_ = requested;
  resume();
}

void LogStart::resume() {
  if (target().start > p_.log.start_offset()) pending_ = target();
}

// After a restart, the snapshot may hold a start that is not yet known to be committed here.
bool LogStart::is_due() const {
  return pending_ && pending_->first <= p_.log.committed() + 1 && retry_ <= p_.runtime.now();
}

Instant LogStart::retry_at() const {
  return pending_ && retry_ > p_.runtime.now() ? *retry_ : Instant::never();
}

Result<> LogStart::move(Task& task) {
  Result<> moved = try_move(task);
  if (moved || moved.error().code == Errc::kCancelled) return moved;
  // A full disk may get space again.
  if (!retry_)
    p_.runtime.log().error("partition",
                           "{}: could not move the log start from offset {}: {}; retrying",
                           p_.name(), p_.log.start_offset().value, moved.error().text());
  retry_ = p_.runtime.now() + 1_s;
  return moved;
}

// Producer state must outlive the deleted records: the table is made durable before the log start
// moves.
Result<> LogStart::try_move(Task& task) {
  CHECK(pending_ && pending_->first <= p_.log.committed() + 1,
        "I-R12 only what is committed leaves a log");
  const PartitionCommand command = *pending_;
  TRY(p_.snapshots.save(task));
  retry_.reset();
  if (pending_ && pending_->start == command.start && pending_->first == command.first)
    pending_.reset();
  // The start offset may fall inside an entry or a run of entries. If a damaged entry hides its
  // offset or the previous term, the file stays until the start moves again.
  LogIndex first = command.first;
  // An entry may be committed but not yet durable here.
  if (p_.group != nullptr) first = std::min(first, p_.group->raft().durable() + 1);
  std::optional<Offset> first_offset;
  if (first > p_.log.first_index() && first <= p_.log.last_index()) {
    const Result<EntryMeta> meta = p_.log.read_meta(task, first);
    // A damaged leader of an earlier version may name an entry that begins after the start.
    const bool keeps_start = meta && meta->base_offset <= command.start;
    if (keeps_start && p_.log.term_at(first - 1))
      first_offset = meta->base_offset;
    else if (!meta && meta.error().code == Errc::kCancelled)
      return std::unexpected(meta.error());
    else
      first = p_.log.first_index();
  }
  // The repair deletes these entries instead, and learns the members from another replica.
  if (p_.group != nullptr && may_hide_voters(p_.log, p_.group->raft().log(), first - 1))
    first = p_.log.first_index();
  const Offset old_start = p_.log.start_offset();
  const LogIndex old_first = p_.log.first_index();
  const Result<WalSequence> set = p_.log.set_log_start(command.start, first, first_offset);
  if (!set) {
    p_.runtime.log().warn("partition", "{}: could not move the log start to offset {}: {}",
                          p_.name(), command.start.value, set.error().text());
    return {};
  }
  p_.runtime.note(kNoteLogStart, [&](Note& note) {
    const std::string id = p_.key.text();
    const Offset start = p_.log.start_offset();
    note.says("moves the log start of {} from offset {} (entry {}) to offset {} (entry {})", id,
              old_start.value, old_first.value, start.value, p_.log.first_index().value)
        .value("start", start.value);
    if (start > old_start) note.about(subject::offsets(id, old_start.value, start.value - 1));
    if (p_.log.first_index() > old_first)
      note.about(subject::entries(id, old_first.value, p_.log.prefix().index.value));
  });
  // A snapshot may have replaced the log during the waits above, and Raft hears of that by itself.
  if (p_.group != nullptr && p_.log.first_index() > old_first)
    p_.driver.dropped_prefix(p_.key, p_.log.prefix().index);
  p_.compaction.erase_dropped();
  p_.wake_watches();
  return {};
}

Faulty<Offset> LogStart::delete_records(Task& task, Offset before, Instant deadline) {
  const PartitionState::Use use(p_);
  if (p_.mirroring.follows_with_own_retention())
    p_.mirroring.remember_tail(task, before == kNoOffset ? p_.log.next_offset() : before);
  // The client may name an offset that was acknowledged from memory, or mean it by -1.
  const bool may_be_cached = before == kNoOffset || before > p_.owner.view().high_watermark;
  if (auto fault = may_be_cached ? p_.owner.wait_for_cached(task, deadline) : std::nullopt) {
    if (fault->what == PartitionFault::kOffsetNotAvailable) fault->what = PartitionFault::kTimedOut;
    return std::unexpected(std::move(*fault));
  }
  if (auto fault = p_.owner.check_leader(-1)) return std::unexpected(std::move(*fault));
  if (!p_.mirroring.follows_with_own_retention())
    if (auto fault = p_.mirroring.refuse_write()) return std::unexpected(std::move(*fault));
  if (!p_.owner.high_watermark_is_current())
    return std::unexpected(Fault{PartitionFault::kOffsetNotAvailable, {}, {}});
  const Offset high = p_.owner.view().high_watermark;
  const Offset start = before == kNoOffset ? high : before;
  if (start < Offset(0) || start > high)
    return std::unexpected(
        Fault{PartitionFault::kOutOfRange,
              fmt::format("offset {} is outside [0, {}]", start.value, high.value),
              {}});
  const Term asked_in = p_.term;
  bool asked = false;
  const Instant delay_end = p_.runtime.now() + (deadline - p_.runtime.now()) / 2;
  while (carried_out() < start) {
    const bool is_delayed =
        !asked && p_.runtime.now() < delay_end && p_.tiering.delays_deletion(start);
    if (!asked && !pending_ && !is_delayed) {
      PartitionCommand command;
      command.start = start;
      command.first = entry_of(start);
      if (!p_.propose(command)) return std::unexpected(p_.not_leader());
      asked = true;
      p_.runtime.note(kNoteDeleteRecords, [&](Note& note) {
        note.says(
                "proposes to delete {} below offset {} for DeleteRecords; the high watermark is {}",
                p_.key.text(), start.value, high.value)
            .about(subject::offsets(p_.key.text(), carried_out().value, start.value - 1));
      });
    }
    const Instant wake = is_delayed ? std::min(delay_end, p_.runtime.now() + 100_ms) : deadline;
    if (!waiters_.wait(task, wake) && (!is_delayed || task.cancelled()))
      return std::unexpected(Fault{PartitionFault::kTimedOut, {}, {}});
    if (auto fault = p_.owner.check_leader(-1)) return std::unexpected(std::move(*fault));
    if (p_.term != asked_in) return std::unexpected(p_.not_leader());
  }
  return carried_out();
}

}  // namespace taffrail
