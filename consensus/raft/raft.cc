// The frame of Raft: terms, roles, time, and the sorting of messages. Elections are in election.cc,
// the receiving side of replication in follower.cc, the sending side in leader.cc, recovery from
// damage in doubt.cc, and the counting of entries in memory in held.cc.
#include "consensus/raft/raft.h"

#include <algorithm>

#include "base/check.h"

namespace taffrail {

namespace {

template <class M>
const M* as(const Message& message) {
  return std::get_if<M>(&message);
}

// Only a leader of its term sends these: they name it.
bool is_from_leader(const Message& message) {
  return as<AppendRequest>(message) || as<CommitNotice>(message) || as<SnapshotOffer>(message) ||
         as<TimeoutNow>(message);
}

}  // namespace

Raft::Raft(const Options& options, HardState hard, LogView log, LogIndex commit, uint64_t seed,
           Instant now)
    : options_(options), random_(seed), term_(hard.term), vote_(hard.vote), log_(std::move(log)) {
  CHECK(options_.election_timeout_min <= options_.election_timeout_max);
  CHECK(options_.max_in_flight > 0);
  // A disk that lost its hard state but not its log: the log's term is a lower bound.
  if (log_.last().term > term_) {
    term_ = log_.last().term;
    vote_.reset();
  }
  commit_ = std::clamp(commit, log_.prefix().index, log_.last().index);
  CHECK(log_.known_from() <= commit_, "what a hole hides is committed");
  durable_ = log_.last().index;
  announced_term_ = term_;
  run_ = mix64(seed, 1);
  draw_timeout(now);
  // A sole voter need not wait for an election timeout.
  const Configuration& members = configuration();
  if (!members.joint() && members.voters == std::vector{options_.self}) deadline_ = now;
}

void Raft::step(ReplicaId from, const Message& message, Instant now, Effects& out) {
  if (from == options_.self) {
    // This replica's own vote, durable now. Nothing else that claims to come from here is believed.
    const auto* reply = as<VoteReply>(message);
    if (reply && !reply->pre && reply->term == term_) on_vote_reply(from, *reply, now, out);
    return;
  }
  if (const auto* query = as<TailQuery>(message)) return on_tail_query(from, *query, out);
  if (as<TailAnswer>(message)) return;

  const Term term = term_of(message);
  if (const auto* request = as<VoteRequest>(message)) {
    if (!protects_leader(now)) asked_as_voter_ = true;
    // A question about a term that does not exist yet: it must not bring that term about.
    if (request->pre) return on_vote_request(from, *request, now, out);
    // Thesis, 4.2.3: a replica that was cut off, or voted out, must not unseat a leader that works.
    if (term > term_ && !request->transfer && protects_leader(now)) {
      return out.send(from, VoteReply{.term = term_});
    }
  }
  if (const auto* reply = as<VoteReply>(message); reply && reply->pre && reply->granted) {
    return on_vote_reply(from, *reply, now, out);
  }

  // A poll and its answer count in any term, and a later one is adopted first.
  if (term < term_ && !as<Poll>(message) && !as<PollAnswer>(message))
    return answer_stale(from, message, out);
  if (term > term_) {
    become_follower(term, is_from_leader(message) ? std::optional(from) : std::nullopt, now, out);
  }
  handle(from, message, now, out);
}

void Raft::handle(ReplicaId from, const Message& message, Instant now, Effects& out) {
  if (const auto* m = as<AppendRequest>(message)) return on_append(from, *m, now, out);
  if (const auto* m = as<AppendReply>(message)) return on_append_reply(from, *m, now, out);
  if (const auto* m = as<HeldReply>(message)) return on_held_reply(from, *m, out);
  if (const auto* m = as<CommitNotice>(message)) return on_commit_notice(from, *m, now, out);
  if (const auto* m = as<VoteRequest>(message)) return on_vote_request(from, *m, now, out);
  if (const auto* m = as<VoteReply>(message)) return on_vote_reply(from, *m, now, out);
  if (const auto* m = as<TimeoutNow>(message)) return on_timeout_now(from, *m, now, out);
  if (const auto* m = as<SnapshotOffer>(message)) return on_snapshot_offer(from, *m, now, out);
  if (const auto* m = as<SnapshotReply>(message)) return on_snapshot_reply(from, *m, now, out);
  if (const auto* m = as<Poll>(message)) return on_poll(from, *m, out);
  if (const auto* m = as<PollAnswer>(message)) return on_poll_answer(from, *m, now, out);
}

void Raft::answer_stale(ReplicaId from, const Message& message, Effects& out) {
  // A node that believes to lead, or asks for votes, in a term that is over learns of it. The rest
  // are late answers, which nobody waits for. Serial 0: not an answer to that request. Its sender
  // may lead this very term by the time it hears, and would take the refusal for one of its new
  // requests.
  if (as<AppendRequest>(message) || as<SnapshotOffer>(message) || as<CommitNotice>(message)) {
    out.send(from, AppendReply{.term = term_});
  } else if (as<VoteRequest>(message)) {
    out.send(from, VoteReply{.term = term_});
  }
}

void Raft::leader_contact(ReplicaId from, Term term, Instant heard, Instant now, Effects& out) {
  if (term < term_) return out.send(from, AppendReply{.term = term_});
  if (term > term_) become_follower(term, from, now, out);
  follow(from, heard, now, out);
}

void Raft::peer_contact(const ReplicaId& replica, Instant heard) {
  for (Progress& progress : progress_) {
    if (progress.replica == replica) progress.contact = std::max(progress.contact, heard);
  }
}

void Raft::sender_gone(BrokerId node, Instant now, uint64_t lot) {
  // An early election is safe for a live leader only with pre-vote and check-quorum.
  if (!options_.pre_vote || !options_.check_quorum) return;
  if (role_ != Role::kFollower || !leader_ || leader_->node != node) return;
  leader_heard_ = Instant{};
  lost_leader_ = node;
  retry_early_until_ = now + options_.election_timeout_max;
  // All followers notice at the same moment and would split the vote. Textbook Raft separates them
  // by chance alone. Here they all compute the same successor, which waits only for the others to
  // notice too. That sets a timer and nothing else, and no rule for votes depends on when a
  // campaign begins. The others follow at random times, because the successor may be down or lack
  // entries. If two take themselves for the successor, on_refusal() repeats a split vote.
  const auto rank = [&](const ReplicaId& voter) {
    const uint64_t round = mix64(lot, static_cast<uint64_t>(term_.value));
    return std::pair(voter.node != node, mix64(round, static_cast<uint64_t>(voter.node.value)));
  };
  const std::vector<ReplicaId>& voters = electorate().voters;
  const bool is_successor = !voters.empty() && std::ranges::max(voters, {}, rank) == options_.self;
  const int64_t longest_ns = options_.election_timeout_min.ns / 4;
  const int64_t ns = is_successor ? longest_ns / 16 : random_.between(longest_ns / 4, longest_ns);
  deadline_ = std::min(deadline_, now + Duration{ns});
}

void Raft::tick(Instant now, Effects& out) {
  if (doubt_ && now >= doubt_->retry) poll(now, out);
  if (role_ == Role::kLeader) {
    check_quorum(now, out);
    if (role_ != Role::kLeader) return;
    if (transfer_to_ && now >= transfer_deadline_) transfer_to_.reset();
    retry_lost(now, out);
  } else if (now >= deadline_) {
    campaign_if_allowed(now, out);
  }
}

Instant Raft::next_deadline() const {
  Instant next = doubt_ ? doubt_->retry : Instant::never();
  if (role_ != Role::kLeader) return std::min(next, deadline_);
  if (options_.check_quorum) {
    next = std::min(next, quorum_contact() + options_.election_timeout_max);
  }
  if (transfer_to_) next = std::min(next, transfer_deadline_);
  for (const Progress& progress : progress_) {
    // retry_lost() repeats the offer of a snapshot. Check-quorum wakes other leaders often enough
    // for that, but not a sole voter.
    if (progress.state == Progress::State::kSnapshot && configuration().all_voters().size() == 1)
      next = std::min(next,
                      progress.offered ? *progress.offered + options_.append_timeout : Instant{});
    if (progress.in_flight.empty()) continue;
    next = std::min(next, progress.in_flight.front().sent + options_.append_timeout);
  }
  return next;
}

void Raft::on_persisted(PersistMark mark, Instant now, Effects& out) {
  // The completion of a write that was under way when the log was cut: the entry of that index
  // may be another one by now, and not durable at all.
  if (mark.cuts != cuts_) return;
  durable_ = std::max(durable_, mark.last.index);
  if (role_ == Role::kLeader) lead_commit(now, out);
}

void Raft::set_durable(LogIndex durable) {
  CHECK(durable <= log_.last().index, "only what is held is durable");
  durable_ = durable;
}

void Raft::on_prefix_dropped(LogIndex index, Effects& out) {
  CHECK(index <= commit_, "I-R12 only what is committed is dropped");
  CHECK(index <= durable_, "I-R12 only what is durable is dropped");
  log_.drop_prefix(index);
  // A request may be reading the dropped entries, and nothing else would restart replication to
  // that replica.
  for (Progress& progress : progress_)
    if (progress.next <= log_.prefix().index) want(progress, out);
}

void Raft::on_repaired(LogView log, Instant now) {
  CHECK(log.last() == log_.last(), "a repair changes nothing that is known");
  log_ = std::move(log);
  // A state of format 2 lacks the newest membership, which may have been in the hole.
  if (role_ == Role::kLeader) rebuild_progress(now);
}

void Raft::set_term(Term term, std::optional<ReplicaId> vote, Effects& out) {
  CHECK(term > term_, "I-R7 terms only rise");
  term_ = term;
  vote_ = vote;
  out.persist({term_, vote_});
}

void Raft::become_follower(Term term, std::optional<ReplicaId> leader, Instant now, Effects& out) {
  const bool new_term = term > term_;
  if (new_term) set_term(term, std::nullopt, out);
  if (new_term || role_ != Role::kFollower) draw_timeout(now);
  progress_.clear();
  term_start_ = LogIndex{};
  configuring_ = false;
  transfer_to_.reset();
  granted_.clear();
  set_role(Role::kFollower, leader, out);
}

void Raft::set_role(Role role, std::optional<ReplicaId> leader, Effects& out) {
  if (role == role_ && leader == leader_ && term_ == announced_term_) return;
  role_ = role;
  leader_ = leader;
  announced_term_ = term_;
  out.role_changed(role_, term_, leader_);
}

void Raft::heard_leader(Instant heard) {
  asked_as_voter_ = false;
  if (heard > leader_heard_) timeouts_passed_ = 0;
  forced_.reset();
  retry_early_until_ = Instant{};
  leader_heard_ = std::max(leader_heard_, heard);
  deadline_ = std::max(deadline_, heard + timeout_);
}

void Raft::draw_timeout(Instant now) {
  const int64_t ns =
      random_.between(options_.election_timeout_min.ns, options_.election_timeout_max.ns);
  timeout_ = Duration{ns};
  deadline_ = now + timeout_;
}

}  // namespace taffrail
