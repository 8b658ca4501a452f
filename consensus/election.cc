// Elections: asking for votes, giving them, losing the leadership, handing it over.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/plant.h"
#include "consensus/quorum.h"
#include "consensus/raft.h"

namespace taffrail {

namespace {

void insert(std::vector<ReplicaId>& sorted, const ReplicaId& replica) {
  const auto at = std::lower_bound(sorted.begin(), sorted.end(), replica);
  if (at == sorted.end() || *at != replica) sorted.insert(at, replica);
}

// Voters of both halves, while joint. Sorted.
std::vector<ReplicaId> all_voters_of(const Configuration& configuration) {
  std::vector<ReplicaId> all = configuration.voters;
  for (const ReplicaId& voter : configuration.old_voters) insert(all, voter);
  return all;
}

// Raft paper, 5.4.1: the later last term wins; of equal ones, the longer log.
bool reaches(EntryId log, EntryId at_least) {
  return log.term > at_least.term || (log.term == at_least.term && log.index >= at_least.index);
}

}  // namespace

void Raft::campaign_if_allowed(Instant now, Effects& out) {
  // The leader has timed out, so forget it even if this replica may not campaign.
  if (!may_campaign()) {
    draw_timeout(now);
    return set_role(Role::kFollower, std::nullopt, out);
  }
  options_.pre_vote ? start_pre_vote(now, out) : start_election(false, now, out);
}

void Raft::campaign(Instant now, Effects& out) {
  if (role_ == Role::kFollower && !leader_) campaign_if_allowed(now, out);
}

// A replica that its last membership leaves out still campaigns while that membership may be
// uncommitted (thesis, 4.2.2): it may be the only one whose log is long enough to win. Without its
// own vote it then commits the membership, and steps down.
bool Raft::may_campaign() const {
  return has_joined() && !standby_ && !possibly_longer_ && !vote_doubtful_ &&
         log_.is_voter_since(commit_, options_.self);
}

void Raft::start_pre_vote(Instant now, Effects& out) {
  draw_timeout(now);
  set_role(Role::kPreCandidate, std::nullopt, out);
  granted_ = {options_.self};
  const auto yes = [this](const ReplicaId& voter) { return holds(granted_, voter); };
  if (quorum_of(configuration(), yes)) return start_election(false, now, out);
  for (const ReplicaId& member : configuration().members()) {
    if (member == options_.self || !configuration().is_voter(member)) continue;
    out.send(member, VoteRequest{.term = term_ + 1, .last = log_.last(), .pre = true});
  }
}

void Raft::start_election(bool transfer, Instant now, Effects& out) {
  draw_timeout(now);
  const bool bug_r05 = PLANT("R05 a replica that voted for itself reuses that term");
  const bool bug_r04 = PLANT("R04 a candidate keeps an old vote for its new term");
  // R05: a vote for itself that the disk remembers is taken up again, as if nothing had been led
  // with it.
  if (!(bug_r05 && vote_ == options_.self && role_ != Role::kCandidate))
    set_term(term_ + 1, bug_r04 && vote_ ? vote_ : options_.self, out);
  set_role(Role::kCandidate, std::nullopt, out);
  if (!PLANT("R29 pre-votes count as votes")) granted_.clear();
  // The self-vote counts only once it is durable. Otherwise a group of one could lead the same term
  // twice, with two histories, after a crash at the wrong moment.
  out.send_once_durable(options_.self, VoteReply{.term = term_, .granted = true});
  for (const ReplicaId& member : configuration().members()) {
    if (member == options_.self || !configuration().is_voter(member)) continue;
    out.send_once_durable(member,
                          VoteRequest{.term = term_, .last = log_.last(), .transfer = transfer});
  }
}

bool Raft::protects_leader(Instant now) const {
  if (!options_.check_quorum) return false;
  // A leader steps down by itself when it loses its quorum.
  if (role_ == Role::kLeader) return true;
  return leader_ && now < leader_heard_ + options_.election_timeout_min;
}

// A replica that was removed and added again has lost its log and votes. Until its log reaches the
// membership that added it, its vote could elect a leader that lacks entries it once acknowledged.
bool Raft::has_joined() const {
  const bool bug_r57 = PLANT("R57 a returning replica votes before its log shows its return");
  return options_.joined == 0 || bug_r57 || configuration().revision >= options_.joined;
}

std::vector<ReplicaId> Raft::asked_in_doubt() const {
  std::vector<ReplicaId> asked = all_voters_of(configuration());
  for (const ReplicaId& voter : told_voters_) insert(asked, voter);
  std::erase(asked, options_.self);
  return asked;
}

bool Raft::may_vote_for(EntryId last) const {
  if (!has_joined()) return false;
  // While the tail is in doubt, vote only after all voters have reported their log ends, and only
  // for a candidate that reaches the furthest.
  if (possibly_longer_) {
    if (!std::ranges::includes(tail_answered_, asked_in_doubt())) return false;
    if (!reaches(last, vote_floor_)) return false;
  }
  return reaches(last, log_.last());
}

void Raft::on_vote_request(ReplicaId from, const VoteRequest& request, Instant now, Effects& out) {
  if (request.pre) {
    const bool granted =
        request.term > term_ && !protects_leader(now) && may_vote_for(request.last);
    const bool bug_r28 = PLANT("R28 granting a pre-vote resets the election timer");
    if (granted && bug_r28) draw_timeout(now);
    // Neither the term nor the timer moves: a pre-vote promises nothing. A refusal tells this
    // replica's term, so that a stale candidate asks for a later term the next time.
    return out.send(
        from, VoteReply{.term = granted ? request.term : term_, .pre = true, .granted = granted});
  }
  // Refuse if this term already has a leader.
  const bool granted = role_ == Role::kFollower && !leader_ && (!vote_ || *vote_ == from) &&
                       !vote_doubtful_ && may_vote_for(request.last);
  const bool bug_r04 = PLANT("R04 a candidate keeps an old vote for its new term");
  const bool planted = bug_r04 && vote_ && *vote_ == from && may_vote_for(request.last);
  if (!granted && !planted) return out.send(from, VoteReply{.term = term_});
  if (!vote_) {
    vote_ = from;
    out.persist({term_, vote_});
  }
  // Reset the timer, so that voters do not interrupt their own candidate.
  draw_timeout(now);
  // A repeated request waits too: the first vote may not be durable yet.
  const VoteReply reply{.term = term_, .granted = true};
  const bool bug_r02 = PLANT("R02 a vote is granted before it is durable");
  bug_r02 ? out.send(from, reply) : out.send_once_durable(from, reply);
}

void Raft::on_vote_reply(ReplicaId from, const VoteReply& reply, Instant now, Effects& out) {
  if (!reply.granted) return;
  // A grant of another term, or of the other kind, says nothing about this campaign.
  if (reply.pre ? role_ != Role::kPreCandidate || reply.term != term_ + 1
                : role_ != Role::kCandidate || reply.term != term_) {
    return;
  }
  insert(granted_, from);
  const auto yes = [this](const ReplicaId& voter) { return holds(granted_, voter); };
  if (!quorum_of(configuration(), yes)) return;
  reply.pre ? start_election(false, now, out) : become_leader(now, out);
}

void Raft::become_leader(Instant now, Effects& out) {
  granted_.clear();
  progress_.clear();
  set_role(Role::kLeader, options_.self, out);
  term_start_ = LogIndex{};
  configuring_ = false;
  serials_used_ = 0;
  transfer_to_.reset();
  rebuild_progress(now);
  // Nothing of earlier terms commits by counting (Raft paper, 5.4.2): append an entry of this term.
  out.append_noop();
}

Instant Raft::quorum_contact() const {
  return quorum_value<Instant>(configuration(), Instant{}, [this](const ReplicaId& voter) {
    if (voter == options_.self) return Instant::never();
    const Progress* progress = find_progress(voter);
    return progress ? progress->contact : Instant{};
  });
}

void Raft::check_quorum(Instant now, Effects& out) {
  if (!options_.check_quorum) return;
  if (now < quorum_contact() + options_.election_timeout_max) return;
  become_follower(term_, std::nullopt, now, out);
}

Result<> Raft::transfer_leadership(ReplicaId to, Instant now, Effects& out) {
  if (role_ != Role::kLeader) return fail(Errc::kNotLeader, "this replica does not lead");
  if (to == options_.self || !configuration().is_voter(to)) {
    return fail(Errc::kInvalid, "the leadership goes to another voter only");
  }
  if (transfer_to_ && *transfer_to_ != to)
    return fail(Errc::kBusy, "another transfer is under way");
  transfer_to_ = to;
  transfer_deadline_ = now + options_.election_timeout_max;
  const Progress* progress = find_progress(to);
  if (progress->match == log_.last().index) out.send(to, TimeoutNow{term_});
  return {};
}

void Raft::on_timeout_now(ReplicaId from, const TimeoutNow&, Instant now, Effects& out) {
  if (!follow(from, now, now, out)) return;
  if (may_campaign()) start_election(true, now, out);
}

// The end of this log may be lost. A quorum holds every committed entry. So the doubt ends once the
// peers that may reach further, together with this replica, are no quorum. If some do reach
// further, this replica waits for a leader to refill it.

void Raft::set_possibly_longer(bool possibly, Instant now, Effects& out) {
  possibly_longer_ = possibly;
  vote_floor_ = {};
  tail_answered_.clear();
  tail_not_beyond_.clear();
  if (!possibly) return;
  ask_for_tail(now, out);
}

void Raft::set_vote_doubtful(Instant now, Effects& out) {
  if (PLANT("R51 a vote that damage may have erased is not doubted")) return;
  vote_doubtful_ = true;
  vote_seen_ = {};
  vote_answered_.clear();
  ask_for_tail(now, out);
  settle_vote_if_answered(now, out);
}

void Raft::settle_vote_if_answered(Instant now, Effects& out) {
  if (!vote_doubtful_ || configuration().empty()) return;
  if (!std::ranges::includes(vote_answered_, asked_in_doubt())) return;
  settle_vote(now, out);
}

void Raft::settle_vote(Instant now, Effects& out) {
  if (vote_seen_ > term_) become_follower(vote_seen_, std::nullopt, now, out);
  if (!vote_) {
    vote_ = options_.self;
    out.persist({term_, vote_});
  }
  vote_doubtful_ = false;
  vote_answered_.clear();
  end_doubts(out);
}

// The last of the two doubts is over.
void Raft::end_doubts(Effects& out) {
  if (possibly_longer_ || vote_doubtful_) return;
  told_voters_.clear();
  out.tail_settled();
}

void Raft::ask_for_tail(Instant now, Effects& out) {
  tail_retry_ = now + options_.election_timeout_min;
  for (const ReplicaId& voter : asked_in_doubt())
    out.send(voter, TailQuery{.term = term_, .last = log_.last()});
  if (possibly_longer_) settle_tail_if_answered(out);
}

void Raft::on_tail_query(ReplicaId from, const TailQuery& query, Effects& out) {
  out.send(from, TailAnswer{.term = term_,
                            .asked = query.last,
                            .last = log_.last(),
                            .doubtful = possibly_longer_ || !has_joined(),
                            .voters = log_.last() == query.last ? std::vector<ReplicaId>()
                                                                : all_voters_of(configuration())});
  // The replica lost our earlier requests, and perhaps acknowledged entries. Probe now: waiting for
  // a rejection would take a timeout.
  Progress* progress =
      role_ == Role::kLeader && term_start_ > LogIndex{} ? find_progress(from) : nullptr;
  const bool bug_r75 = PLANT("R75 a follower in doubt is refilled only after a timeout");
  if (progress == nullptr || bug_r75) return;
  const LogIndex agreed = log_.shared_below(query.last).value_or(log_.prefix().index - 1);
  if (agreed >= progress->match && progress->state == Progress::State::kStream) return;
  progress->refilled_at = log_.last().index;
  if (progress->state != Progress::State::kSnapshot) fell_back(*progress, agreed, out);
}

TailAnswer answer_for_old_disk() {
  TailAnswer answer;
  if (!PLANT("R67 an empty log in doubt is mistaken for a lost disk"))
    answer.asked.index = LogIndex(1);
  answer.doubtful = true;
  return answer;
}

// A majority of the voters we know accepted the next membership, so at least one responder knows
// it. Ask its voters too, for later memberships.
void Raft::note_later_voters(const TailAnswer& answer, Effects& out) {
  const bool bug_r70 = PLANT("R70 a replica in doubt asks only the voters it remembers");
  if (reaches(log_.last(), answer.last) || bug_r70) return;
  const std::vector<ReplicaId> asked = asked_in_doubt();
  for (const ReplicaId& voter : answer.voters) {
    if (voter == options_.self || holds(asked, voter)) continue;
    insert(told_voters_, voter);
    out.send(voter, TailQuery{.term = term_, .last = log_.last()});
  }
}

void Raft::on_tail_answer(ReplicaId from, const TailAnswer& answer, Instant now, Effects& out) {
  if (vote_doubtful_ || possibly_longer_) note_later_voters(answer, out);
  if (vote_doubtful_) {
    insert(vote_answered_, from);
    vote_seen_ = std::max(vote_seen_, answer.term);
    settle_vote_if_answered(now, out);
  }
  // About an end that has moved since: the next query asks about the new one.
  if (!possibly_longer_ || answer.asked != log_.last()) return;
  insert(tail_answered_, from);
  if (reaches(answer.last, vote_floor_)) vote_floor_ = answer.last;
  if (!answer.doubtful && reaches(log_.last(), answer.last)) insert(tail_not_beyond_, from);
  settle_tail_if_answered(out);
}

void Raft::voter_lost(ReplicaId voter, Instant now, Effects& out) {
  const bool bug_r52 = PLANT("R52 a replica in doubt waits for a voter whose disk is gone");
  if (!holds(asked_in_doubt(), voter) || bug_r52) return;
  if (vote_doubtful_) {
    insert(vote_answered_, voter);
    settle_vote_if_answered(now, out);
  }
  if (!possibly_longer_) return;
  insert(tail_answered_, voter);
  if (PLANT("R53 a voter whose disk is gone counts as having held nothing"))
    insert(tail_not_beyond_, voter);
  settle_tail_if_answered(out);
}

std::vector<ReplicaId> Raft::silent_in_doubt() const {
  std::vector<ReplicaId> silent = asked_in_doubt();
  std::erase_if(silent, [this](const ReplicaId& voter) {
    return (!possibly_longer_ || holds(tail_answered_, voter)) &&
           (!vote_doubtful_ || holds(vote_answered_, voter));
  });
  return silent;
}

Result<> Raft::give_up_doubts(const std::function<bool(BrokerId)>& may_answer, Instant now,
                              Effects& out) {
  if (!possibly_longer_ && !vote_doubtful_)
    return fail(Errc::kInvalid, "it has lost nothing that it knows of");
  const bool bug_r77 = PLANT("R77 an unclean election ignores voters that may still answer");
  for (const ReplicaId& voter : silent_in_doubt())
    if (may_answer(voter.node) && !bug_r77)
      return fail(Errc::kBusy,
                  fmt::format("broker {} has not said yet what it holds", voter.node.value));
  if (vote_doubtful_) settle_vote(now, out);
  if (possibly_longer_) settle_tail(out);
  return {};
}

void Raft::settle_tail_if_answered(Effects& out) {
  const auto may_hold_more = [this](const ReplicaId& voter) {
    return !holds(tail_not_beyond_, voter);
  };
  if (!configuration().empty() && !quorum_of(configuration(), may_hold_more)) {
    return settle_tail(out);
  }
  const auto silent = [this](const ReplicaId& voter) {
    return voter != options_.self && !holds(tail_answered_, voter);
  };
  const auto& [voters, old_voters, learners, revision] = configuration();
  if (std::any_of(voters.begin(), voters.end(), silent) ||
      std::any_of(old_voters.begin(), old_voters.end(), silent)) {
    return;
  }
  // All have answered and none has more: any lost entry is lost everywhere.
  if (!configuration().empty() && reaches(log_.last(), vote_floor_)) settle_tail(out);
}

void Raft::settle_tail(Effects& out) {
  possibly_longer_ = false;
  vote_floor_ = {};
  tail_answered_.clear();
  tail_not_beyond_.clear();
  end_doubts(out);
}

}  // namespace taffrail
