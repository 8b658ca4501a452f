// Elections: asking for votes, giving them, losing the leadership, handing it over.
#include <algorithm>

#include "base/check.h"
#include "consensus/raft/quorum.h"
#include "consensus/raft/raft.h"

namespace taffrail {

namespace {

constexpr int kReluctantTimeouts = 3;

void insert(std::vector<ReplicaId>& sorted, const ReplicaId& replica) {
  const auto at = std::lower_bound(sorted.begin(), sorted.end(), replica);
  if (at == sorted.end() || *at != replica) sorted.insert(at, replica);
}

// A replica that has not joined knows only the founders, which a move may have replaced long ago.
Configuration last_known_members(const Raft& raft) {
  const Configuration& members = raft.promised_members();
  const Assignment& assignment = raft.assignment();
  if (members.revision >= raft.options().joined || assignment.finished.empty()) return members;
  return {.voters = sorted_replicas(assignment.finished), .revision = members.revision};
}

}  // namespace

void Raft::campaign_if_allowed(Instant now, Effects& out) {
  const bool gives_way = reluctant_ && !forced_ && timeouts_passed_ < kReluctantTimeouts &&
                         electorate().all_voters() != std::vector{options_.self};
  if (gives_way) ++timeouts_passed_;
  // The leader has timed out, so forget it even if this replica may not campaign.
  if (gives_way || !may_campaign()) {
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
// own vote it then commits the membership, and steps down. A learner that others take for a voter
// campaigns likewise, because a replica in doubt may claim the end of its log.
bool Raft::may_campaign() const {
  if (standby_ || (doubt_ && !reaches(log_.last(), doubt_->claim))) return false;
  if (forced_) return true;
  // Only its membership is missing (doubt.cc).
  if (doubt_ && promised_members().is_voter(options_.self)) return has_joined();
  return has_joined() && (log_.is_voter_since(commit_, options_.self) || asked_as_voter_);
}

const Configuration& Raft::electorate() const { return forced_ ? *forced_ : promised_members(); }

bool Raft::has_won() const {
  const auto yes = [this](const ReplicaId& voter) { return holds(granted_, voter); };
  return forced_ ? std::ranges::all_of(forced_->voters, yes) : quorum_of(electorate(), yes);
}

void Raft::start_pre_vote(Instant now, Effects& out) {
  draw_timeout(now);
  set_role(Role::kPreCandidate, std::nullopt, out);
  granted_ = {options_.self};
  refused_.clear();
  if (has_won()) return start_election(false, now, out);
  for (const ReplicaId& member : electorate().all_voters()) {
    if (member == options_.self) continue;
    out.send(member, VoteRequest{.term = term_ + 1, .last = log_.last(), .pre = true});
  }
}

void Raft::start_election(bool transfer, Instant now, Effects& out) {
  draw_timeout(now);
  set_term(term_ + 1, options_.self, out);
  set_role(Role::kCandidate, std::nullopt, out);
  granted_.clear();
  refused_.clear();
  // The self-vote counts only once it is durable. Otherwise a group of one could lead the same term
  // twice, with two histories, after a crash at the wrong moment.
  out.send_once_durable(options_.self, VoteReply{.term = term_, .granted = true});
  for (const ReplicaId& member : electorate().all_voters()) {
    if (member == options_.self) continue;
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
  // If damage has cut that membership off again, the claim of the doubt stands in for it.
  return options_.joined == 0 || promised_members().revision >= options_.joined;
}

bool Raft::may_vote_for(EntryId last) const {
  if (!has_joined()) return false;
  // A replica in doubt may have acknowledged more than its log still holds.
  if (doubt_ && !reaches(last, doubt_->claim)) return false;
  return reaches(last, log_.last());
}

void Raft::on_vote_request(ReplicaId from, const VoteRequest& request, Instant now, Effects& out) {
  if (request.pre) {
    const bool granted =
        request.term > term_ && !protects_leader(now) && may_vote_for(request.last);
    // Two that ask each other at the same moment would both stand, and split the vote. One gives
    // way until its next timeout, which is always safe.
    if (granted && role_ == Role::kPreCandidate && from < options_.self)
      set_role(Role::kFollower, std::nullopt, out);
    // Neither the term nor the timer moves: a pre-vote promises nothing. A refusal tells this
    // replica's term, so that a stale candidate asks for a later term the next time.
    return out.send(
        from, VoteReply{.term = granted ? request.term : term_, .pre = true, .granted = granted});
  }
  // Refuse if this term already has a leader.
  const bool granted = role_ == Role::kFollower && !leader_ && (!vote_ || *vote_ == from) &&
                       may_vote_for(request.last);
  if (!granted) return out.send(from, VoteReply{.term = term_});
  if (!vote_) {
    vote_ = from;
    out.persist({term_, vote_});
  }
  // Reset the timer, so that voters do not interrupt their own candidate.
  draw_timeout(now);
  // A repeated request waits too: the first vote may not be durable yet.
  out.send_once_durable(from, VoteReply{.term = term_, .granted = true});
}

// Without the dead leader's vote, a split vote or one voter that has not yet noticed the death ends
// a campaign, and the partition would wait for a whole timeout. A campaign that can still be won is
// not cut short, because its voters may only be slow to sync.
void Raft::on_refusal(ReplicaId from, const VoteReply& reply, Instant now) {
  if (role_ != (reply.pre ? Role::kPreCandidate : Role::kCandidate)) return;
  if (from.node == lost_leader_) retry_early_until_ = Instant{};
  // The limit ends the retries of a follower that has only lost its link to a live leader.
  if (now >= retry_early_until_) return;
  insert(refused_, from);
  const bool can_win = quorum_of(electorate(), [this](const ReplicaId& voter) {
    return voter.node != lost_leader_ && !holds(refused_, voter);
  });
  if (can_win) return;
  const int64_t longest_ns = options_.election_timeout_min.ns / 4;
  const int64_t ns = random_.between(longest_ns / 4, longest_ns);
  deadline_ = std::min(deadline_, now + Duration{ns});
}

void Raft::on_vote_reply(ReplicaId from, const VoteReply& reply, Instant now, Effects& out) {
  if (!reply.granted) return on_refusal(from, reply, now);
  // A grant of another term, or of the other kind, says nothing about this campaign.
  if (reply.pre ? role_ != Role::kPreCandidate || reply.term != term_ + 1
                : role_ != Role::kCandidate || reply.term != term_) {
    return;
  }
  insert(granted_, from);
  if (!has_won()) return;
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
  if (!forced_ && !doubt_) return;
  configuring_ = true;
  out.append_configuration(electorate());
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
  if (role_ != Role::kLeader) return fail(Errc::kNotLeader, "this replica is not the leader");
  if (to == options_.self || !configuration().is_voter(to)) {
    return fail(Errc::kInvalid, "the leadership can be transferred only to another voter");
  }
  if (transfer_to_ && *transfer_to_ != to)
    return fail(Errc::kBusy, "another transfer is under way");
  transfer_to_ = to;
  transfer_deadline_ = now + options_.election_timeout_max;
  finish_transfer_if_caught_up(out);
  return {};
}

// I-D10: the successor deposes this leader at once, so no majority may be left that lacks entries.
void Raft::finish_transfer_if_caught_up(Effects& out) {
  const auto has_log = [this](const ReplicaId& voter) {
    const Progress* progress = find_progress(voter);
    return voter == options_.self || (progress != nullptr && progress->match == log_.last().index);
  };
  if (!transfer_to_ || !has_log(*transfer_to_) || !quorum_of(configuration(), has_log)) return;
  timeout_now_term_ = term_;
  out.send(*transfer_to_, TimeoutNow{term_});
}

void Raft::on_timeout_now(ReplicaId from, const TimeoutNow&, Instant now, Effects& out) {
  if (!follow(from, now, now, out)) return;
  if (!reluctant_ && may_campaign()) start_election(true, now, out);
}

bool Raft::majority_is_lost() const {
  const Configuration members = last_known_members(*this);
  if (members.empty() || assignment_.revision < members.revision) return false;
  return !quorum_of(members,
                    [this](const ReplicaId& voter) { return !holds(assignment_.lost, voter); });
}

// Raft changes voters by a majority of the old ones, which no longer exists. Skipping that step is
// safe from a second leader because the old voters can never form a quorum again: their disks are
// gone, and a new disk is another replica. Every survivor must vote, so the winner holds all that
// any of them holds. With two voters that is every committed entry. With more, entries that only
// the lost disks held are gone, which is why an operator has to ask for this.
void Raft::make_survivors_the_voters(Instant now, Effects& out) {
  CHECK(majority_is_lost(), "the old voters can form no quorum");
  const Configuration members = last_known_members(*this);
  // The learners stay, because one may hold the only copy of what is damaged here.
  Configuration survivors{.voters = members.all_voters(),
                          .learners = members.learners,
                          .revision = std::max(members.revision, options_.joined)};
  const auto is_lost = [this](const ReplicaId& member) { return holds(assignment_.lost, member); };
  std::erase_if(survivors.voters, is_lost);
  insert(survivors.voters, options_.self);
  std::erase_if(survivors.learners, [&](const ReplicaId& learner) {
    const bool has_left = !assignment_.finished.empty() && !holds(assignment_.finished, learner) &&
                          !holds(assignment_.moving, learner);
    return is_lost(learner) || has_left || holds(survivors.voters, learner);
  });
  // Clients and brokers ignore a leader whose epoch is not above the last that they knew.
  become_follower(std::max(term_, assignment_.led_in), std::nullopt, now, out);
  forced_ = std::move(survivors);
  campaign_if_allowed(now, out);
}

}  // namespace taffrail
