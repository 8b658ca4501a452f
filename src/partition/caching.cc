// write.caching: which batches are acknowledged before they are committed. consensus/raft/held.cc
// has the promise and its argument.
#include <fmt/core.h>

#include <algorithm>

#include "partition/partition_state.h"

namespace taffrail {
namespace {

const NoteKind kNoteAcknowledgeHeld("partition.acknowledge_held");
const NoteKind kNoteAwaitCached("partition.await_cached");

void note_held(const PartitionState& s, const Appended& appended) {
  s.runtime.note(kNoteAcknowledgeHeld, [&](Note& note) {
    const std::string id = s.key.text();
    const int64_t entry = appended.entry.index.value;
    note.says("counts copies in memory for entry {} of {} in term {}, committed up to entry {}",
              entry, id, s.term.value, s.group->commit().value)
        .about(subject::offsets(id, appended.base_offset.value, appended.base_offset.value))
        .about(subject::entries(id, entry, entry));
    for (const ReplicaId& voter : s.group->configuration().voters)
      note.text +=
          fmt::format("; n{} holds {}", voter.node.value, s.group->raft().held_by(voter).value);
  });
}

// How far the batches with acks=all are held. Nothing while this replica waits for syncs.
std::optional<LogIndex> held_for_all(const PartitionState& s) {
  if (s.stopping || s.role != Role::kLeader || s.config.caching_age_max() == Duration{})
    return std::nullopt;
  return s.group->raft().held(s.copies_needed());
}

}  // namespace

void PartitionState::wake_held() {
  if (const std::optional<LogIndex> reached = held_for_all(*this))
    held.raise(*reached);
  else
    held.fail_all();
}

// A leader's log is never truncated during its term, so the entry at the index is the batch (I-D1).
bool PartitionState::is_held(const Appended& appended, Acks acks) const {
  const std::optional<LogIndex> by_enough = held_for_all(*this);
  if (!by_enough || term != appended.decided_in) return false;
  if (acks == Acks::kAll) return appended.entry.index <= *by_enough;
  // I-D10: after a TimeoutNow, acks=1 waits for the commit.
  const Raft& raft = group->raft();
  return raft.timeout_now_term() < term && appended.entry.index <= raft.held_by(raft.self());
}

bool PartitionState::wait_until_held(Task& task, const Appended& appended, Acks acks,
                                     Instant deadline) {
  // I-D11: the producer commits its transaction once its batches are acknowledged. If one of them
  // were lost, the transaction would commit without it.
  if (appended.transactional) return false;
  if (term != appended.decided_in || !held_for_all(*this)) return false;
  if (acks == Acks::kAll && !held.wait(task, appended.entry.index, deadline).value_or(false))
    return false;
  // The leadership, the members and the config may have changed since the fiber was woken.
  if (!is_held(appended, acks)) return false;
  // When the queue is full, batches are refused. Producers wait for the commit well before that.
  if (log.uncommitted_bytes() > options.uncommitted_max / 4) return false;
  last_cached = std::max(last_cached, appended.entry.index);
  if (appended.entry.index > group->commit()) note_held(*this, appended);
  return true;
}

std::optional<Fault> Partition::wait_for_cached(Task& task, Instant deadline) {
  State& s = *state_;
  const LogIndex last = s.last_cached;
  if (last <= s.applied.index) return std::nullopt;
  const State::Use use(s);
  s.runtime.note(kNoteAwaitCached, [&](Note& note) {
    note.says(
            "delays a request until entry {} of {}, which it acknowledged from memory, is "
            "applied; entry {} is committed",
            last.value, s.key.text(), s.committed.reached().value)
        .about(subject::entries(s.key.text(), last.value, last.value));
  });
  // Wait in short steps, because stopping the partition waits for this call.
  constexpr Duration kStep = 100_ms;
  for (const Term asked_in = s.term; s.applied.index < last;) {
    if (task.cancelled() || s.runtime.now() >= deadline)
      return Fault{PartitionFault::kOffsetNotAvailable,
                   "records that were acknowledged from memory are not committed yet",
                   {}};
    (void)s.applied_moved.wait(task, std::min(deadline, s.runtime.now() + kStep));
    if (s.stopping || s.role != Role::kLeader || s.term != asked_in) return s.not_leader();
  }
  return std::nullopt;
}

}  // namespace taffrail
