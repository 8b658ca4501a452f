// The sending side of replication: what each replica has, what it is sent next, what is committed.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "consensus/raft/quorum.h"
#include "consensus/raft/raft.h"

namespace taffrail {

const Progress* Raft::find_progress(ReplicaId replica) const {
  for (const Progress& progress : progress_)
    if (progress.replica == replica) return &progress;
  return nullptr;
}

Progress* Raft::find_progress(ReplicaId replica) {
  return const_cast<Progress*>(std::as_const(*this).find_progress(replica));
}

// One Progress for each other member of the membership in force; those that stay keep theirs.
void Raft::rebuild_progress(Instant now) {
  std::vector<Progress> next;
  for (const ReplicaId& member : configuration().members()) {
    if (member == options_.self) continue;
    if (Progress* known = find_progress(member)) {
      next.push_back(std::move(*known));
      continue;
    }
    Progress fresh;
    fresh.replica = member;
    fresh.next = log_.last().index + 1;
    fresh.first_serial = serials_used_;
    fresh.next_serial = fresh.stream_serial = std::max<uint64_t>(serials_used_, 1);
    fresh.contact = now;  // Gives it a full timeout to respond.
    next.push_back(std::move(fresh));
  }
  for (const Progress& known : progress_)
    serials_used_ = std::max(serials_used_, known.next_serial);
  progress_ = std::move(next);
}

bool Raft::accepts_appends() const {
  return role_ == Role::kLeader && term_start_ > LogIndex{} && !transfer_to_;
}

void Raft::append(std::span<const EntryMeta> entries, Instant now, Effects& out,
                  const Configuration* configuration) {
  CHECK(role_ == Role::kLeader, "only a leader appends to its log");
  for (const EntryMeta& entry : entries) {
    CHECK(entry.term == term_, "I-R2 a leader appends in its own term");
    if (term_start_ == LogIndex{}) {
      CHECK(entry.kind == EntryKind::kNoop, "a term opens with a no-op");
      term_start_ = entry.index;
    }
    if (entry.kind == EntryKind::kConfig) {
      CHECK(configuration != nullptr, "a membership entry comes with its membership");
      log_.append(entry.id(), *configuration);
      configuring_ = false;
      forced_.reset();
      end_doubt_if_reached(out);
      rebuild_progress(now);
    } else {
      log_.append(entry.id());
    }
  }
  for (Progress& progress : progress_) want(progress, out);
}

bool Raft::has_work(const Progress& progress) const {
  if (progress.state == Progress::State::kSnapshot) return false;
  // Entries in a hole cannot be sent until it is repaired.
  if (progress.next <= log_.known_from()) return false;
  if (progress.state == Progress::State::kProbe) return progress.in_flight.empty();
  if (progress.next > log_.last().index) return false;
  // A request that the replica holds in memory only waits for a sync, and is outside the window.
  const auto& flying = progress.in_flight;
  return flying.size() < options_.max_in_flight ||
         flying[flying.size() - options_.max_in_flight].last <= progress.held;
}

void Raft::want(Progress& progress, Effects& out) {
  if (progress.state == Progress::State::kSnapshot) return;
  if (progress.next <= log_.prefix().index) {
    progress.state = Progress::State::kSnapshot;
    progress.offered.reset();
    progress.in_flight.clear();
    return out.want_snapshot(progress.replica);
  }
  if (has_work(progress)) out.want_append(progress.replica);
}

std::optional<Raft::AppendPlan> Raft::next_append(ReplicaId to) const {
  if (role_ != Role::kLeader || term_start_ == LogIndex{}) return std::nullopt;
  const Progress* progress = find_progress(to);
  if (!progress || !has_work(*progress)) return std::nullopt;
  // A probe takes one entry along: enough to be of use if it is welcome, and no loss if it is not.
  const bool probe = progress->state == Progress::State::kProbe;
  LogIndex last = probe ? std::min(progress->next, log_.last().index) : log_.last().index;
  // A replica that fetches a snapshot is probed at the log's start after every timeout, and refuses
  // each time. On a slow link the entries of those probes would take the snapshot's bandwidth.
  const LogIndex prefix = log_.prefix().index;
  if (probe && progress->next == prefix + 1 && progress->match < prefix && prefix < commit_)
    last = prefix;
  return AppendPlan{.to = to,
                    .term = term_,
                    .serial = progress->next_serial,
                    .prev = log_.at(progress->next - 1),
                    .first = progress->next,
                    .last = last,
                    .probe = probe};
}

std::optional<AppendRequest> Raft::make_append(const AppendPlan& plan,
                                               std::span<const EntryMeta> entries, Instant now,
                                               Duration delay) {
  const std::optional<AppendPlan> valid = next_append(plan.to);
  if (!valid || valid->term != plan.term || valid->serial != plan.serial ||
      valid->first != plan.first || valid->prev != plan.prev) {
    return std::nullopt;
  }
  if (entries.empty() && !valid->probe) return std::nullopt;
  LogIndex expected = valid->first;
  for (const EntryMeta& entry : entries) {
    // The entries come from disk. Do not send any that contradict the log view; the reader must
    // report why.
    if (entry.index != expected || expected > valid->last || !log_.contains(entry.id())) {
      return std::nullopt;
    }
    ++expected;
  }
  AppendRequest request{.term = term_,
                        .serial = plan.serial,
                        .prev = plan.prev,
                        .commit = commit_,
                        .entries = {entries.begin(), entries.end()},
                        .configurations = {}};
  Progress& progress = *find_progress(plan.to);
  ++progress.next_serial;
  progress.in_flight.push_back({plan.serial, request.last(), now + delay, delay > Duration{}});
  if (progress.state == Progress::State::kStream) progress.next = request.last() + 1;
  progress.is_delayed = delay > Duration{};
  if (!progress.is_delayed)
    progress.commit_sent = std::max(progress.commit_sent, std::min(commit_, request.last()));
  return request;
}

std::optional<SnapshotOffer> Raft::snapshot_offer(ReplicaId to, EntryId last,
                                                  const Configuration& configuration) const {
  const Progress* progress = find_progress(to);
  if (role_ != Role::kLeader || !progress || progress->state != Progress::State::kSnapshot) {
    return std::nullopt;
  }
  SnapshotOffer offer{.term = term_, .last = last, .configuration = configuration};
  // If the prefix has passed lost entries, this log may have missed changes of the voters, and the
  // receiver could win an election among voters that were long replaced. Voters change only through
  // a joint membership, so the next known membership names those that were in force before it. If
  // they differ, the receiver needs a majority of them too. That is safe, because a membership is
  // appended only once its predecessor is committed, and it lasts until the next one arrives.
  const auto later = log_.memberships().subspan(1);
  const auto next = std::ranges::upper_bound(later, last.index, {}, &LogView::Membership::index);
  // An unclean election changes the voters in one step, which counts only once it is committed.
  if (next != later.end() && (next->value.joint() || next->index <= commit_)) {
    const auto& voters = next->value.joint() ? next->value.old_voters : next->value.voters;
    if (voters != configuration.voters) {
      offer.configuration.old_voters = configuration.voters;
      offer.configuration.voters = voters;
      std::erase_if(offer.configuration.learners,
                    [&](const ReplicaId& learner) { return holds(voters, learner); });
    }
  }
  return offer;
}

void Raft::on_append_reply(ReplicaId from, const AppendReply& reply, Instant now, Effects& out) {
  // Ignore replies from removed or unknown replicas.
  Progress* progress = find_progress(from);
  if (role_ != Role::kLeader || !progress) return;
  if (reply.serial < progress->first_serial) return;
  progress->contact = std::max(progress->contact, now);
  if (reply.serial >= progress->next_serial || (reply.ok && reply.match > log_.last().index)) {
    return out.quarantine("I-R6 match bound", from,
                          fmt::format("entry {} was acknowledged, but the log ends at entry {}",
                                      reply.match.value, log_.last().index.value));
  }
  if (reply.ok) {
    // Replies come in order, so earlier requests will get none.
    auto& flying = progress->in_flight;
    flying.erase(flying.begin(),
                 std::ranges::upper_bound(flying, reply.serial, {}, &Progress::InFlight::serial));
    if (progress->state == Progress::State::kProbe && reply.serial >= progress->stream_serial) {
      progress->state = Progress::State::kStream;
    }
    return on_match(from, reply.match, now, out);
  }
  // The stream was given up: several requests are refused for one reason.
  if (reply.serial < progress->stream_serial) return;
  const std::optional<LogIndex> shared = log_.shared_below(reply.hint);
  // An index below the prefix: want() turns it into a snapshot.
  const LogIndex agreed = shared.value_or(log_.prefix().index - 1);
  fell_back(*progress, agreed, out);
}

// The follower matches up to `agreed` at most. If it had acknowledged more, its disk lost those
// entries and they no longer count.
void Raft::fell_back(Progress& progress, LogIndex agreed, Effects& out) {
  if (agreed < progress.match)
    progress.refilled_at = std::max(progress.refilled_at, progress.match);
  progress.match = std::min(progress.match, std::max(agreed, LogIndex{}));
  progress.held = std::min(progress.held, std::max(agreed, LogIndex{}));
  progress.probe_from(std::max(agreed, LogIndex{-1}) + 1);
  want(progress, out);
}

void Raft::on_snapshot_reply(ReplicaId from, const SnapshotReply& reply, Instant now,
                             Effects& out) {
  Progress* progress = find_progress(from);
  if (role_ != Role::kLeader || !progress) return;
  progress->contact = std::max(progress->contact, now);
  if (reply.match > log_.last().index) {
    return out.quarantine("I-R6 match bound", from,
                          "a snapshot was acknowledged that ends after this log");
  }
  if (progress->state == Progress::State::kSnapshot) progress->probe_from(log_.prefix().index + 1);
  if (progress->state == Progress::State::kProbe && reply.match >= progress->next)
    progress->probe_from(reply.match + 1);
  // The reply has the replica's commit index, and no term. An unclean election may have given those
  // entries up, so the reply counts for no entry of this log. The probe compares the terms.
  on_match(from, std::min(reply.match, log_.prefix().index), now, out);
}

// `from` holds this log up to `match`, durably.
void Raft::on_match(ReplicaId from, LogIndex match, Instant now, Effects& out) {
  Progress* progress = find_progress(from);
  progress->match = std::max(progress->match, match);
  progress->next = std::max(progress->next, progress->match + 1);
  if (progress->state == Progress::State::kSnapshot && progress->next > log_.prefix().index) {
    progress->probe_from(progress->next);
  }
  lead_commit(now, out);
  // That may have ended the leadership, or the membership of `from`.
  progress = find_progress(from);
  if (role_ != Role::kLeader || !progress) return;
  want(*progress, out);
  announce_commit(*progress, out);
  finish_transfer_if_caught_up(out);
}

void Raft::lead_commit(Instant now, Effects& out) {
  const auto match = [this](const ReplicaId& voter) {
    if (voter == options_.self) return durable_;
    const Progress* progress = find_progress(voter);
    return progress ? progress->match : LogIndex{};
  };
  const LogIndex reached = quorum_value<LogIndex>(configuration(), LogIndex{}, match);
  if (reached <= commit_) return;
  // Figure 8 of the Raft paper: an entry of an earlier term may be on a majority and still be
  // overwritten. It commits with the first entry of this term behind it.
  if (log_.term_at(reached) != term_) return;
  advance_commit(reached, out);
  if (role_ != Role::kLeader) return;
  for (Progress& progress : progress_) announce_commit(progress, out);
  finish_configuration(now, out);
}

void Raft::announce_commit(Progress& progress, Effects& out) {
  // A follower that lacks entries hears of the commit with them, one that is probed with the probe,
  // and one that is not known to hold the entry when its acknowledgement comes.
  // Delayed entries would bring it late, so their receiver hears how much of its log is committed.
  if (progress.state != Progress::State::kStream) return;
  const LogIndex known = std::min(progress.match, commit_);
  if (progress.is_delayed ? known < log_.known_from()
                          : progress.next <= log_.last().index || known < commit_)
    return;
  if (progress.commit_sent >= known) return;
  progress.commit_sent = known;
  out.send(progress.replica, CommitNotice{.term = term_, .commit = log_.at(known)});
}

bool Raft::members_settled() const {
  return role_ == Role::kLeader && !configuring_ && commit_ >= log_.configuration_index() &&
         !configuration().joint();
}

Result<> Raft::propose_configuration(std::vector<ReplicaId> voters, std::vector<ReplicaId> learners,
                                     Instant, Effects& out, int64_t revision) {
  if (role_ != Role::kLeader) return fail(Errc::kNotLeader, "this replica is not the leader");
  if (!members_settled())
    return fail(Errc::kBusy, "an earlier membership change is not yet committed");
  if (transfer_to_) return fail(Errc::kBusy, "a leadership transfer is under way");
  if (revision < configuration().revision)
    return fail(Errc::kInvalid, "the membership already follows a later assignment");
  if (term_start_ == LogIndex{} || commit_ < term_start_) {
    return fail(Errc::kBusy, "the leader has not yet committed an entry in its term");
  }
  Configuration next{.voters = sorted_replicas(std::move(voters)),
                     .old_voters = {},
                     .learners = sorted_replicas(std::move(learners)),
                     .revision = revision};
  if (!well_formed(next))
    return fail(Errc::kInvalid,
                "the membership has no voters, or lists a replica as both voter and learner");
  if (next.voters != configuration().voters) next.old_voters = configuration().voters;
  configuring_ = true;
  out.append_configuration(std::move(next));
  return {};
}

// Takes the next step once the current membership is committed.
void Raft::finish_configuration(Instant now, Effects& out) {
  if (configuring_ || commit_ < log_.configuration_index()) return;
  if (configuration().joint()) {
    configuring_ = true;
    return out.append_configuration({.voters = configuration().voters,
                                     .old_voters = {},
                                     .learners = configuration().learners,
                                     .revision = configuration().revision});
  }
  if (configuration().is_voter(options_.self)) return;
  // This leader's removal is committed. Transfer leadership to a caught-up voter at once.
  for (const Progress& progress : progress_) {
    if (progress.match == log_.last().index && configuration().is_voter(progress.replica)) {
      out.send(progress.replica, TimeoutNow{term_});
      break;
    }
  }
  become_follower(term_, std::nullopt, now, out);
}

// Treats the requests in flight to this replica as lost.
void Raft::reprobe(Progress& progress, Effects& out) {
  using State = Progress::State;
  switch (progress.state) {
    case State::kStream:
      progress.probe_from(progress.match + 1);
      break;
    case State::kProbe:
      progress.probe_from(progress.next);
      break;
    case State::kSnapshot:
      progress.probe_from(log_.prefix().index + 1);
      break;
  }
  progress.commit_sent = LogIndex{};
  want(progress, out);
}

void Raft::link_reset(BrokerId node, Instant now, Effects& out) {
  if (doubt_) return poll(now, out);
  // Ask a reconnected voter now: the next election round would cost a timeout.
  if (role_ == Role::kPreCandidate || role_ == Role::kCandidate) {
    const bool pre = role_ == Role::kPreCandidate;
    const VoteRequest request{.term = pre ? term_ + 1 : term_, .last = log_.last(), .pre = pre};
    for (const ReplicaId& member : electorate().all_voters()) {
      if (member.node != node || member == options_.self) continue;
      pre ? out.send(member, request) : out.send_once_durable(member, request);
    }
    return;
  }
  if (role_ != Role::kLeader || term_start_ == LogIndex{}) return;
  for (Progress& progress : progress_) {
    if (progress.replica.node == node) reprobe(progress, out);
  }
}

void Raft::give_up_delayed(std::optional<BrokerId> node, Effects& out) {
  if (role_ != Role::kLeader || term_start_ == LogIndex{}) return;
  for (Progress& progress : progress_) {
    if (node && progress.replica.node != *node) continue;
    if (std::ranges::any_of(progress.in_flight, &Progress::InFlight::is_delayed))
      reprobe(progress, out);
    else
      want(progress, out);
  }
}

void Raft::snapshot_sent(ReplicaId to, Instant, Effects& out) {
  Progress* progress = find_progress(to);
  if (role_ != Role::kLeader || !progress) return;
  if (progress->state == Progress::State::kSnapshot) reprobe(*progress, out);
}

void Raft::retry_lost(Instant now, Effects& out) {
  for (Progress& progress : progress_) {
    const auto& flying = progress.in_flight;
    if (!flying.empty() && now >= flying.front().sent + options_.append_timeout) {
      reprobe(progress, out);
    } else if (progress.state == Progress::State::kSnapshot) {
      // An offer may be lost too: a node that starts again hears it before it has opened the group.
      // Asking where the logs agree leads to another offer; one that is being fetched is not
      // fetched twice.
      if (!progress.offered) {
        progress.offered = now;
      } else if (now >= *progress.offered + options_.append_timeout) {
        reprobe(progress, out);
      }
    }
  }
}

}  // namespace taffrail
