// write.caching: a producer is answered when a majority holds its entry in memory.
//
// This departs from Raft, in which a replica is counted only for entries on its disk. The commit
// index keeps that rule, and the state machine, segments and transactions use only the
// commit index. A second mark, *held*, also counts entries in memory, and is used for nothing but
// the responses to producers and, if the topic asks for it, to consumers (I-D14). The promise
// (I-R18) is that every later leader has a held entry, unless each replica that was counted for it
// stopped uncleanly before its sync, or lost its disk.
//
// Let entry E of term T be held, and let Y be a counted replica that keeps it. Assume that all
// leaders after T and before term U have E. The leader of U has the vote of a counted replica X,
// because two majorities meet. X was counted in term T, and so before that vote.
//
// 1. If X still has E, it votes only for a log that reaches E, and such a log contains E.
// 2. Otherwise X has restarted. Before it was counted, its term T, its membership and the caching
//    flag of its log were durable (I-R19). A start that finds the flag puts the replica in doubt
//    (I-S19), so X claims the end of T or of a later term, and votes only for logs that reach its
//    claim (doubt.cc).
// 3. The claim falls only to the end of a leader of T or later, which has E, or to the furthest end
//    among all voters after they have left term T. Y is among them. So the claim still reaches E.
//
// Step 3 needs Y to be a voter of the membership that X has stored. Entries therefore count only
// under a membership that is committed and not joint. A later membership comes after E in the log,
// so E is committed before that membership is.
//
// Step 1 needs E to be of the leader's own term. An older entry can be overwritten although a
// majority has it on disk (Raft paper, figure 8). So nothing is held until the first entry of the
// term is committed, and with it all older entries.
//
// A doubt only makes a replica refuse more votes, and an unclean stop loses nothing that was
// synced. Committed entries are therefore as safe as without caching, even if all replicas are in
// doubt. The cost is availability: without a leader, a replica in doubt waits for every voter.
#include <fmt/core.h>

#include <algorithm>

#include "consensus/raft/raft.h"

namespace taffrail {

void Raft::hold_own() {
  if (role_ == Role::kLeader && log_.configuration_index() <= durable_) held_own_ = log_.last();
}

void Raft::report_held(ReplicaId leader, const AppendRequest& request, Effects& out) const {
  if (request.entries.empty() || request.term != term_ || leader_ != leader) return;
  if (doubt_ || !configuration().is_voter(options_.self)) return;
  // The driver checks only the journal, which may already name a membership that is received again.
  if (log_.configuration_index() > durable_) return;
  // A log that has this entry equals the leader's up to there (I-R3).
  const EntryId last = request.entries.back().id();
  if (last.index <= durable_ || !log_.contains(last)) return;
  out.send(leader, HeldReply{.term = term_, .serial = request.serial, .held = last.index});
}

void Raft::on_held_reply(ReplicaId from, const HeldReply& reply, Effects& out) {
  Progress* progress = find_progress(from);
  if (role_ != Role::kLeader || progress == nullptr) return;
  // The replica may have restarted since it answered a request of an earlier stream.
  if (reply.serial < progress->stream_serial) return;
  if (reply.serial >= progress->next_serial || reply.held > log_.last().index)
    return out.quarantine("I-R6 match bound", from,
                          fmt::format("entry {} was reported as held, but the log ends at entry {}",
                                      reply.held.value, log_.last().index.value));
  progress->held = std::max(progress->held, reply.held);
  want(*progress, out);
}

LogIndex Raft::held_by(const ReplicaId& replica) const {
  if (replica == options_.self)
    return held_own_.term == term_ ? std::max(durable_, held_own_.index) : durable_;
  const Progress* progress = find_progress(replica);
  return progress == nullptr ? LogIndex{} : std::max(progress->match, progress->held);
}

std::optional<LogIndex> Raft::held(size_t copies) const {
  if (!members_settled() || term_start_ == LogIndex{}) return std::nullopt;
  if (commit_ < term_start_) return std::nullopt;
  const std::vector<ReplicaId>& voters = configuration().voters;
  const size_t needed = std::max(copies, voters.size() / 2 + 1);
  LogIndex reached;
  for (const ReplicaId& voter : voters) {
    const LogIndex index = held_by(voter);
    const auto has_it = [&](const ReplicaId& other) { return held_by(other) >= index; };
    if (index > reached && static_cast<size_t>(std::ranges::count_if(voters, has_it)) >= needed)
      reached = index;
  }
  return reached;
}

}  // namespace taffrail
