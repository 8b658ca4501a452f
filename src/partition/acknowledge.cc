#include "partition/acknowledge.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "consensus/raft/quorum.h"
#include "partition/partition_state.h"

namespace taffrail {
namespace {

const NoteKind kNoteAcknowledge("partition.acknowledge");
const NoteKind kNoteUnacknowledged("partition.unacknowledged");
const NoteKind kNoteAcknowledgeHeld("partition.acknowledge_held");
const NoteKind kNoteDeliverHeld("partition.deliver_held");
const NoteKind kNoteAwaitCached("partition.await_cached");

void note_outcome(const PartitionState& s, const Appended& appended, Acks acks,
                  const std::optional<Fault>& fault, LogIndex durable) {
  s.runtime.note(fault ? kNoteUnacknowledged : kNoteAcknowledge, [&](Note& note) {
    const std::string id = s.key.text();
    const int64_t entry = appended.entry.index.value;
    std::string in_sync;
    for (const BrokerId broker : s.in_sync) in_sync += fmt::format(" n{}", broker.value);
    note.says(
            "{} the batch at offset {} of {} (entry {} of term {}), acks={}, in term {}: durable "
            "up to entry {}, committed up to {}, in sync:{}{}",
            fault ? "does not acknowledge" : "acknowledges", appended.base_offset.value, id, entry,
            appended.entry.term.value, acks == Acks::kAll ? "all" : "1", s.term.value,
            durable.value, s.acknowledger.committed().value, in_sync.empty() ? " none" : in_sync,
            fault ? "; " + fault->message : "")
        .about(subject::offsets(id, appended.base_offset.value, appended.base_offset.value))
        .about(subject::entries(id, entry, entry));
  });
}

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

IndexGate::Waiters::iterator IndexGate::enter(LogIndex index, Waiter& waiter) {
  if (spare_.empty()) return waiters_.emplace(index, &waiter);
  spare_.key() = index;
  spare_.mapped() = &waiter;
  return waiters_.insert(std::move(spare_));
}

Result<bool> IndexGate::wait(Task& task, LogIndex index, Instant deadline) {
  if (index <= reached_) return true;
  Waiter waiter;
  struct Registration {
    Waiters& map;
    Waiters::iterator at;
    Waiter& waiter;
    ~Registration() {
      if (!waiter.done) map.erase(at);
    }
  } registration{waiters_, enter(index, waiter), waiter};
  while (!waiter.done) TRY(waiter.queue.wait(task, deadline));
  return !waiter.failed;
}

void IndexGate::raise(LogIndex reached) {
  if (reached <= reached_) return;
  reached_ = reached;
  while (!waiters_.empty() && waiters_.begin()->first <= reached) {
    Waiter* waiter = waiters_.begin()->second;
    CHECK(!waiter->done, "a waiter is woken once");
    spare_ = waiters_.extract(waiters_.begin());
    waiter->done = true;
    waiter->queue.notify_all();
  }
}

void IndexGate::fail_all() {
  for (auto& [index, waiter] : waiters_) {
    waiter->done = waiter->failed = true;
    waiter->queue.notify_all();
  }
  waiters_.clear();
}

void Acknowledger::fail_all() {
  committed_.fail_all();
  durable_.fail_all();
  held_.fail_all();
  progress_.notify_all();
}

void Acknowledger::end_leadership() {
  fail_all();
  held_.lower(LogIndex{});
  last_cached_ = LogIndex{};
  delivered_end_ = Offset{};
}

size_t Acknowledger::copies_of(LogIndex index) const {
  size_t copies = 0;
  for (const RaftGroup::MemberView& member : p_.group->members())
    if (member.voter && member.match >= index) ++copies;
  return copies;
}

// I-D1: since the append, another leader's entry may have taken the index. Only the terms show
// this.
bool Acknowledger::is_still_ours(const Appended& appended) const {
  if (appended.entry.index >= p_.log.first_index())
    return !p_.stopping && p_.log.term_at(appended.entry.index) == appended.entry.term;
  // The entry is deleted. It was ours if no other replica has led since, or if the last deleted
  // entry has the same term.
  return p_.term == appended.decided_in || p_.log.prefix().term == appended.entry.term;
}

std::optional<Fault> Partition::wait_acknowledged(Task& task, const Appended& appended, Acks acks,
                                                  Instant deadline) {
  if (acks == Acks::kNone) return std::nullopt;
  const State::Use use(*state_);
  return state_->acknowledger.wait(task, appended, acks, deadline);
}

bool Partition::has_backlog() const {
  const State& s = *state_;
  if (s.role != Role::kLeader || !s.group->quarantine().empty()) return false;
  const LogIndex last = std::min(s.acknowledger.last_alone(), s.log.last_index());
  if (last <= s.group->commit()) return false;
  const std::vector<RaftGroup::MemberView> members = s.group->members();
  const auto lacks = [&](const ReplicaId& voter) {
    const auto member = std::ranges::find(members, voter, &RaftGroup::MemberView::replica);
    return voter != s.group->raft().self() && (member == members.end() || member->match < last);
  };
  // A replica that lags may know only the old half of a joint membership.
  const Configuration& now = s.group->configuration();
  return majority_of(now.voters, lacks) || (now.joint() && majority_of(now.old_voters, lacks));
}

std::optional<Fault> Acknowledger::wait(Task& task, const Appended& appended, Acks acks,
                                        Instant deadline) {
  CHECK(p_.uses > 0, "a partition outlives the requests that wait for it");
  const bool from_memory = appended.cacheable && wait_until_held(task, appended, acks, deadline);
  std::optional<Fault> fault =
      from_memory ? std::nullopt : wait_for_copies(task, appended, acks, deadline);
  note_outcome(p_, appended, acks, fault, durable_.reached());
  if (!fault && p_.owner.on_acknowledge) p_.owner.on_acknowledge(appended, acks, from_memory);
  return fault;
}

std::optional<Fault> Acknowledger::wait_for_copies(Task& task, const Appended& appended, Acks acks,
                                                   Instant deadline) {
  CHECK(appended.decided_in > Term{}, "only what a leader has taken is waited for");
  if (appended.transactional) acks = Acks::kAll;
  const auto lost = [&](const Error& error) {
    if (error.code == Errc::kTimedOut)
      return Fault{
          PartitionFault::kTimedOut, "the batch was not replicated within the timeout", {}};
    return p_.not_leader();
  };
  // I-D10: a planned change of leader may cost whatever is not committed.
  const bool may_be_deposed =
      p_.group != nullptr &&
      (p_.term != appended.decided_in || p_.group->may_be_replaced() || p_.role != Role::kLeader);
  // I-D15: a relayed record stays on the leader alone for far longer than acks=1 usually risks.
  IndexGate& gate =
      acks == Acks::kAll || may_be_deposed || p_.config.is_relayed ? committed_ : durable_;
  // The end of a leadership fails only the fibers that are already waiting.
  if (appended.entry.index > gate.reached() &&
      (p_.role != Role::kLeader || p_.term != appended.decided_in))
    return p_.not_leader();
  if (&gate == &durable_) last_alone_ = std::max(last_alone_, appended.entry.index);
  const Result<bool> reached = gate.wait(task, appended.entry.index, deadline);
  if (!reached) return lost(reached.error());
  if (!*reached || !is_still_ours(appended)) return p_.not_leader();
  if (acks == Acks::kLeader || appended.entry.index < p_.log.first_index()) return std::nullopt;

  // Committed is on a majority; min.insync.replicas may ask for more.
  const auto asks_for_more = [&] {
    return p_.config.min_insync_replicas > 1 &&
           p_.copies_needed() > p_.group->configuration().voters.size() / 2 + 1;
  };
  // The members may change meanwhile, and the config.
  while (p_.role == Role::kLeader && asks_for_more() &&
         copies_of(appended.entry.index) < p_.copies_needed()) {
    if (Result<> moved = progress_.wait(task, deadline); !moved) {
      if (moved.error().code == Errc::kTimedOut && p_.in_sync.size() < p_.copies_needed())
        return Fault{PartitionFault::kNotEnoughAfterAppend,
                     "the batch was appended, but fewer than min.insync.replicas replicas have it",
                     {}};
      return lost(moved.error());
    }
  }
  if (p_.role != Role::kLeader && asks_for_more()) return p_.not_leader();
  return std::nullopt;
}

void Acknowledger::wake_held() {
  if (const std::optional<LogIndex> reached = held_for_all(p_))
    held_.raise(*reached);
  else
    held_.fail_all();
}

// I-D14: a consumer gets only what could have been acknowledged with acks=all.
bool Acknowledger::deliver_held() {
  const LogIndex held = held_for_all(p_).value_or(LogIndex{});
  if (held <= p_.group->commit()) return false;
  const Offset end = p_.log.offset_after(held);
  if (end <= std::max(delivered_end_, p_.committed_offset)) return false;
  p_.runtime.note(kNoteDeliverHeld, [&](Note& note) {
    const std::string id = p_.key.text();
    note.says("lets consumers read {} up to offset {} (entry {}), committed up to entry {}", id,
              end.value, held.value, p_.group->commit().value)
        .about(subject::offsets(id, p_.committed_offset.value, end.value - 1));
  });
  delivered_end_ = end;
  last_cached_ = std::max(last_cached_, held);
  if (p_.owner.on_deliver) p_.owner.on_deliver();
  return true;
}

// A leader's log is never truncated during its term, so the entry at the index is the batch (I-D1).
bool Acknowledger::is_held(const Appended& appended, Acks acks) const {
  const std::optional<LogIndex> by_enough = held_for_all(p_);
  if (!by_enough || p_.term != appended.decided_in) return false;
  if (acks == Acks::kAll) return appended.entry.index <= *by_enough;
  // I-D10: during a planned change, acks=1 waits for the commit.
  const Raft& raft = p_.group->raft();
  return !p_.group->may_be_replaced() && appended.entry.index <= raft.held_by(raft.self());
}

bool Acknowledger::wait_until_held(Task& task, const Appended& appended, Acks acks,
                                   Instant deadline) {
  // I-D11: the producer commits its transaction once its batches are acknowledged. If one of them
  // were lost, the transaction would commit without it.
  if (appended.transactional) return false;
  if (p_.term != appended.decided_in || !held_for_all(p_)) return false;
  if (acks == Acks::kAll && !held_.wait(task, appended.entry.index, deadline).value_or(false))
    return false;
  // The leadership, the members and the config may have changed since the fiber was woken.
  if (!is_held(appended, acks)) return false;
  // When the queue is full, batches are refused. Producers wait for the commit well before that.
  if (p_.log.uncommitted_bytes() > p_.options.uncommitted_max / 4) return false;
  last_cached_ = std::max(last_cached_, appended.entry.index);
  if (acks != Acks::kAll) last_alone_ = std::max(last_alone_, appended.entry.index);
  if (appended.entry.index > p_.group->commit()) note_held(p_, appended);
  return true;
}

std::optional<Fault> Partition::wait_for_cached(Task& task, Instant deadline) {
  State& s = *state_;
  const LogIndex last = s.acknowledger.last_cached();
  if (last <= s.applier.last().index) return std::nullopt;
  const State::Use use(s);
  s.runtime.note(kNoteAwaitCached, [&](Note& note) {
    note.says(
            "delays a request until entry {} of {}, which it acknowledged from memory, is "
            "applied; entry {} is committed",
            last.value, s.key.text(), s.acknowledger.committed().value)
        .about(subject::entries(s.key.text(), last.value, last.value));
  });
  // Wait in short steps, because stopping the partition waits for this call.
  constexpr Duration kStep = 100_ms;
  for (const Term asked_in = s.term; s.applier.last().index < last;) {
    if (task.cancelled() || s.runtime.now() >= deadline)
      return Fault{PartitionFault::kOffsetNotAvailable,
                   "records that were acknowledged from memory are not committed yet",
                   {}};
    (void)s.applier.wait(task, std::min(deadline, s.runtime.now() + kStep));
    if (s.stopping || s.role != Role::kLeader || s.term != asked_in) return s.not_leader();
  }
  return std::nullopt;
}

}  // namespace taffrail
