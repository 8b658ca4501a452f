// A replica votes by what it may have acknowledged, not by what it still holds.
//
// Raft needs one vote a term, and that a replica which was counted for a committed entry never
// votes for a log without it. Damage to a log would break both. Storage therefore keeps term, vote
// and membership apart from the log, which gives the first. For the second, a replica that starts
// in term T with a damaged log *claims* the end of term T. Until its log reaches the claim it does
// not campaign, and votes only for logs that reach it. It still follows and acknowledges, and its
// earlier acknowledgements stay valid. So it is enough that the claim or the log reaches every
// committed entry that the replica acknowledged (I-R16):
//
// 1. The first claim does, because the replica acknowledged nothing after T.
// 2. The claim may fall to the end of a leader of T or later that answers a poll. The leader of T
//    holds all that it sent, and by induction every later leader holds what T commits. A leader of
//    an earlier term knows nothing of T, and is deposed by the poll.
// 3. Without a leader, the claim may fall to the furthest end after two rounds among all voters.
//    In the second, each has adopted a term above T, and acknowledges nothing more for T. Otherwise
//    a leader of T that is no voter could still commit by the lost acknowledgement. So a majority
//    had stored each such entry before it answered. At one moment between the rounds one of that
//    majority was unharmed, and it has not restarted since, so its answer reaches the entry. With
//    one round, a voter could answer while empty and then be refilled by another, which is damaged
//    before it answers.
//
// This holds while harmed replicas, those in doubt or without their disk, are never a majority.
// Beyond that the furthest remaining log wins. tests/consensus/damage_search_test.cc searches it.
//
// A log may reach the claim and still lack the stored membership. The membership of that log may be
// of any age, and its majority no majority at all. The doubt therefore goes on: the replica
// campaigns among the stored members, and appends that membership again if it wins. If it had not
// been committed, the log holds the one before it, and the two share a quorum as always.
//
// A sole voter is a majority by itself, so only its learners can hold what it lost. It polls them
// like voters, and more answers never lower a claim further. A learner that holds more then wins
// the voter's vote (may_campaign), refills it, and steps down as every leader does that is no
// voter.
#include "consensus/raft/doubt.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "consensus/raft/quorum.h"
#include "consensus/raft/raft.h"

namespace taffrail {

namespace {

constexpr EntryId end_of_term(Term term) { return {LogIndex(INT64_MAX), term}; }

// A learner that has left the assignment has closed its log, and never answers.
std::vector<ReplicaId> learners_to_poll(const Configuration& members,
                                        const Assignment& assignment) {
  std::vector<ReplicaId> learners = members.learners;
  if (assignment.revision < members.revision) return learners;
  std::erase_if(learners, [&](const ReplicaId& learner) {
    return holds(assignment.lost, learner) ||
           (!assignment.finished.empty() && !holds(assignment.moving, learner));
  });
  return learners;
}

// A learner that lacks the membership which added it may not campaign, so a claim to the end of its
// log would never be met. Memberships without a revision impose no such rule.
bool is_learner_that_cannot_lead(const Doubt& doubt, ReplicaId from, const PollAnswer& answer,
                                 ReplicaId self) {
  if (!doubt.stored || reaches(answer.last, doubt.stored->entry)) return false;
  const Configuration& members = doubt.stored->members;
  return members.all_voters() == std::vector{self} && holds(members.learners, from) &&
         (members.revision != 0 || answer.voters != std::vector{self});
}

}  // namespace

std::vector<ReplicaId> voters_to_poll(const Configuration& members, const Assignment& assignment) {
  std::vector<ReplicaId> voters = members.all_voters();
  if (assignment.revision < members.revision) return voters;
  const bool is_current = !assignment.moving.empty() && assignment.revision == members.revision;
  // During a move it is not known whether `members` is older than the finished one or newer, so
  // both are asked. More answers never lower the claim further.
  if (!assignment.finished.empty() && !is_current) {
    std::erase_if(voters, [&](const ReplicaId& voter) { return !holds(assignment.moving, voter); });
    voters.insert(voters.end(), assignment.finished.begin(), assignment.finished.end());
  }
  // A voter whose disk is gone never answers.
  std::erase_if(voters, [&](const ReplicaId& voter) { return holds(assignment.lost, voter); });
  return sorted_replicas(std::move(voters));
}

std::vector<ReplicaId> Doubt::silent() const {
  std::vector<ReplicaId> all;
  for (const Voter& voter : voters)
    if (!voter.answered) all.push_back(voter.replica);
  return all;
}

void Raft::begin_doubt(std::optional<StoredMembers> stored, bool term_lost, Instant now,
                       Effects& out) {
  if (role_ != Role::kFollower) become_follower(term_, std::nullopt, now, out);
  doubt_ = Doubt{.since = term_,
                 .claim = end_of_term(term_lost ? Term(INT64_MAX) : term_),
                 .term_lost = term_lost,
                 .stored = std::move(stored)};
  poll(now, out);
}

const Configuration& Raft::promised_members() const {
  const bool lost = doubt_ && doubt_->stored && !reaches(log_.last(), doubt_->stored->entry);
  return lost ? doubt_->stored->members : configuration();
}

std::vector<ReplicaId> Raft::polled_voters() const {
  std::vector<ReplicaId> voters = voters_to_poll(promised_members(), assignment_);
  if (promised_members().all_voters() == std::vector{options_.self})
    for (const ReplicaId& learner : learners_to_poll(promised_members(), assignment_))
      voters.push_back(learner);
  if (!reaches(log_.last(), doubt_->named_by))
    for (const ReplicaId& voter : doubt_->named)
      if (!holds(assignment_.lost, voter)) voters.push_back(voter);
  std::erase_if(voters, [this](const ReplicaId& voter) {
    return voter == options_.self || holds(doubt_->left_out, voter);
  });
  return sorted_replicas(std::move(voters));
}

// Asks again whoever is silent, or begins a new poll.
void Raft::poll(Instant now, Effects& out) {
  Doubt& doubt = *doubt_;
  const std::vector<ReplicaId> voters = polled_voters();
  const bool same = std::ranges::equal(voters, doubt.voters, {}, {}, &Doubt::Voter::replica);
  if (doubt.round == Doubt::Round::kNone || !same) {
    doubt.voters.clear();
    for (const ReplicaId& voter : voters) doubt.voters.push_back({voter});
    return begin_round(Doubt::Round::kFirst, now, out);
  }
  ask_silent_voters(now, out);
}

void Raft::begin_round(Doubt::Round round, Instant now, Effects& out) {
  Doubt& doubt = *doubt_;
  doubt.round = round;
  doubt.number = mix64(run_, ++rounds_);
  doubt.leader_answered = false;
  doubt.furthest = {};
  for (Doubt::Voter& voter : doubt.voters) voter.answered = false;
  ask_silent_voters(now, out);
  if (doubt.voters.empty()) finish_round(now, out);
}

void Raft::ask_silent_voters(Instant now, Effects& out) {
  doubt_->retry = now + options_.election_timeout_min;
  std::vector<ReplicaId> asked = doubt_->silent();
  // The leader may be no voter that this replica knows.
  if (leader_ && !holds(asked, *leader_) && !doubt_->leader_answered) asked.push_back(*leader_);
  for (const ReplicaId& voter : asked)
    out.send_once_durable(voter, Poll{term_, doubt_->number, log_.last()});
}

void Raft::on_poll(ReplicaId from, const Poll& poll, Effects& out) {
  asked_as_voter_ = true;
  out.send_once_durable(from, PollAnswer{.term = term_,
                                         .number = poll.number,
                                         .last = log_.last(),
                                         .leads = role_ == Role::kLeader,
                                         .run = run_,
                                         .voters = configuration().all_voters()});
  refill(from, poll.last, out);
}

void Raft::on_tail_query(ReplicaId from, const TailQuery& query, Effects& out) {
  out.send(from, TailAnswer{.term = term_,
                            .asked = query.last,
                            .last = log_.last(),
                            .doubtful = in_doubt() || !has_joined(),
                            .voters = configuration().all_voters()});
  refill(from, query.last, out);
}

// The replica lost our earlier requests, and perhaps acknowledged entries. Probe now: waiting for a
// rejection would take a timeout.
void Raft::refill(ReplicaId replica, EntryId last, Effects& out) {
  Progress* progress =
      role_ == Role::kLeader && term_start_ > LogIndex{} ? find_progress(replica) : nullptr;
  if (progress == nullptr) return;
  const LogIndex agreed = log_.shared_below(last).value_or(log_.prefix().index - 1);
  if (agreed >= progress->match && progress->state == Progress::State::kStream) return;
  progress->refilled_at = log_.last().index;
  if (progress->state != Progress::State::kSnapshot) fell_back(*progress, agreed, out);
}

void Raft::on_poll_answer(ReplicaId from, const PollAnswer& answer, Instant now, Effects& out) {
  if (!doubt_ || doubt_->round == Doubt::Round::kNone || answer.number != doubt_->number) return;
  Doubt& doubt = *doubt_;
  if (answer.leads && !doubt.term_lost && answer.term >= doubt.since) {
    doubt.leader_answered = true;
    lower_claim(answer.last, out);
    if (!doubt_) return;
  }
  const auto voter = std::ranges::find(doubt.voters, from, &Doubt::Voter::replica);
  if (voter == doubt.voters.end() || voter->answered) return;
  // A voter that restarted between the two rounds no longer counts for the first.
  if (doubt.round == Doubt::Round::kSecond && voter->run != answer.run)
    return begin_round(Doubt::Round::kFirst, now, out);
  voter->answered = true;
  voter->run = answer.run;
  if (reaches(answer.last, doubt.furthest) &&
      !is_learner_that_cannot_lead(doubt, from, answer, options_.self))
    doubt.furthest = answer.last;
  // A replica that lost its term may have lost memberships too. Further logs know them.
  if (doubt.term_lost && !reaches(log_.last(), answer.last) &&
      !reaches(doubt.named_by, answer.last)) {
    doubt.named = answer.voters;
    doubt.named_by = answer.last;
  }
  if (doubt.silent().empty()) finish_round(now, out);
}

void Raft::finish_round(Instant now, Effects& out) {
  Doubt& doubt = *doubt_;
  const Doubt::Round round = std::exchange(doubt.round, Doubt::Round::kNone);
  if (round == Doubt::Round::kSecond) {
    // A sole voter need not wait for an election timeout.
    if (doubt.voters.empty()) deadline_ = now;
    return lower_claim(doubt.furthest, out);
  }
  if (doubt.term_lost) {
    if (polled_voters().size() == doubt.voters.size()) recover_term(out);
    return poll(now, out);
  }
  // A live leader refills this replica, and a new term would only depose it.
  if (doubt.leader_answered || protects_leader(now)) return;
  if (term_ == doubt.since) become_follower(term_ + 1, std::nullopt, now, out);
  begin_round(Doubt::Round::kSecond, now, out);
}

// Every voter has answered, and this replica has adopted their terms. Any candidate that it voted
// for had made its term durable before it asked, so no lost promise lies above this term. A vote
// for itself keeps it from giving a second one here.
void Raft::recover_term(Effects& out) {
  doubt_->term_lost = false;
  doubt_->since = term_;
  doubt_->claim = end_of_term(term_);
  if (vote_) return;
  vote_ = options_.self;
  out.persist({term_, vote_});
}

void Raft::lower_claim(EntryId to, Effects& out) {
  if (reaches(doubt_->claim, to)) doubt_->claim = to;
  end_doubt_if_reached(out);
}

void Raft::end_doubt_if_reached(Effects& out) {
  if (!doubt_) return;
  if (!reaches(log_.last(), doubt_->claim)) return;
  // Ending the doubt any earlier would bring back an older membership.
  if (doubt_->stored && !reaches(log_.last(), doubt_->stored->entry)) return;
  doubt_.reset();
  out.doubt_ended();
}

Result<> Raft::leave_out_voters(const std::function<bool(BrokerId)>& may_answer, Instant now,
                                Effects& out) {
  if (!doubt_) return fail(Errc::kInvalid, "the replica has no sign of lost entries");
  const auto runs = [&](const ReplicaId& voter) {
    return voter == options_.self || may_answer(voter.node);
  };
  // Fewer could only elect a replica whose log names an older, smaller membership.
  if (assignment_.revision <= promised_members().revision && !quorum_of(promised_members(), runs))
    return fail(
        Errc::kBusy,
        "a majority of its voters must be running, or be replaced by nodes with empty disks");
  const size_t before = doubt_->left_out.size();
  for (const ReplicaId& voter : polled_voters())
    if (!may_answer(voter.node)) doubt_->left_out.push_back(voter);
  if (doubt_->left_out.size() == before) {
    const std::vector<ReplicaId> silent = doubt_->silent();
    if (silent.empty())
      return fail(Errc::kBusy, "all replicas that it needs are running, so it recovers by itself");
    return fail(Errc::kBusy,
                fmt::format("it waits for broker {}, which is running but has not answered. If "
                            "the disk there is full or has failed, repair it, or stop that broker "
                            "and order the election again",
                            silent.front().node.value));
  }
  poll(now, out);
  return {};
}

}  // namespace taffrail
