#include "consensus/raft/invariants.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <ranges>

#include "base/random.h"
#include "consensus/raft/quorum.h"

namespace taffrail {

namespace {

std::string at_node(const ReplicaId& replica) { return fmt::format("n{}", replica.node.value); }

Subject at_entry(LogIndex index) { return subject::entries({}, index.value, index.value); }

std::string vote_text(Term term, const std::optional<ReplicaId>& vote) {
  return vote ? fmt::format("is in term {} and has voted for {}", term.value, at_node(*vote))
              : fmt::format("is in term {} and has not voted", term.value);
}

std::string entry_text(const LogView& log, LogIndex index) {
  const std::optional<Term> term = log.term_at(index);
  return term ? fmt::format("holds entry {} of term {}", index.value, term->value)
              : fmt::format("has a log that ends at entry {}", log.last().index.value);
}

const ReplicaView* find_view(std::span<const ReplicaView> replicas, const ReplicaId& id) {
  for (const ReplicaView& view : replicas) {
    if (view.id == id) return &view;
  }
  return nullptr;
}

// A digest of the state that check_replica() reads, to skip unchanged replicas: most steps change
// one at most. 0 means always check.
uint64_t look_of(const ReplicaView& replica) {
  if (!replica.raft || replica.durable_hard || replica.durable_log) return 0;
  const Raft& raft = *replica.raft;
  const LogView& log = raft.log();
  uint64_t look = mix64(replica.incarnation, static_cast<uint64_t>(raft.role()));
  const auto fold = [&](auto value) {
    look = std::rotl((look ^ static_cast<uint64_t>(value.value)) * 0x9e3779b97f4a7c15, 29);
  };
  fold(raft.term());
  fold(raft.commit());
  fold(raft.durable());
  if (const auto to = raft.transferring_to()) fold(to->node);
  fold(log.prefix().index);
  fold(log.prefix().term);
  fold(log.last().index);
  for (const LogView::Run& run : log.runs()) {
    fold(run.first);
    fold(run.term);
  }
  for (const LogView::Membership& membership : log.memberships()) fold(membership.index);
  return std::max<uint64_t>(look, 1);
}

// Log matching: past their first difference two logs never have the same term at the same index
// again.
std::optional<LogIndex> meets_again(const LogView& a, const LogView& b) {
  const std::optional<LogIndex> apart = first_difference(a, b);
  if (!apart) return std::nullopt;
  const LogIndex end = std::min(a.last().index, b.last().index);
  const auto candidates = [&](const LogView& log) -> std::optional<LogIndex> {
    for (const LogView::Run& run : log.runs()) {
      const LogIndex index = std::max(run.first, *apart);
      if (index <= end && a.term_at(index) == b.term_at(index)) return index;
    }
    return std::nullopt;
  };
  // Both are constant between the places where either starts a run.
  if (const auto index = candidates(a)) return index;
  return candidates(b);
}

Violation log_mismatch(const ReplicaView& a, const ReplicaView& b, LogIndex same) {
  const LogIndex apart = *first_difference(a.raft->log(), b.raft->log());
  return violated("I-R3 log matching", "{} and {} have the same entry {}, but differ at entry {}",
                  at_node(a.id), at_node(b.id), same.value, apart.value)
      .about(at_entry(apart))
      .seen(at_node(a.id), entry_text(a.raft->log(), apart))
      .seen(at_node(b.id), entry_text(b.raft->log(), apart));
}

// A repair may move the prefix past a damaged entry that changed only the learners. That has no
// effect once a later membership is committed.
bool misses_only_learners(const Raft& raft, const Configuration& real) {
  const auto known = raft.log().memberships();
  return known.size() > 1 && known[1].index <= raft.commit() &&
         known[0].value.voters == real.voters && known[0].value.old_voters == real.old_voters;
}

}  // namespace

LogIndex agreed_up_to(const LogView& a, const LogView& b) {
  if (const auto apart = first_difference(a, b)) return *apart - 1;
  return std::min(a.last().index, b.last().index);
}

bool quorums_meet(const Configuration& a, const Configuration& b) {
  std::vector<ReplicaId> all = a.all_voters();
  const std::vector<ReplicaId> others = b.all_voters();
  all.insert(all.end(), others.begin(), others.end());
  all = sorted_replicas(std::move(all));
  // If some set is a quorum of one while the rest is a quorum of the other, they can miss each
  // other.
  for (uint64_t subset = 0; subset < uint64_t{1} << all.size(); ++subset) {
    const auto in = [&](const ReplicaId& replica) {
      const auto at = std::lower_bound(all.begin(), all.end(), replica) - all.begin();
      return (subset >> at & 1) != 0;
    };
    const auto out = [&](const ReplicaId& replica) { return !in(replica); };
    if (quorum_of(a, in) && quorum_of(b, out)) return false;
  }
  return true;
}

std::optional<Violation> GroupChecker::check(std::span<const ReplicaView> replicas) {
  std::vector<size_t> changed;
  for (size_t i = 0; i < replicas.size(); ++i) {
    Seen& seen = seen_[replicas[i].id];
    if (auto wrong = check_election_timer(replicas[i], seen)) return wrong;
    const uint64_t look = look_of(replicas[i]);
    if (look != 0 && look == seen.look) continue;
    seen.look = look;
    changed.push_back(i);
    // An unclean election may repeat a term of which only the replaced disks knew.
    if (const Raft* raft = replicas[i].raft; raft != nullptr && raft->forces_voters())
      std::erase_if(leaders_, [&known = raft->assignment()](const auto& led) {
        return led.first > known.led_in && holds(known.lost, led.second.id);
      });
    if (auto wrong = check_replica(replicas[i], replicas)) return wrong;
  }
  // Each pair of which a replica has changed is compared once.
  for (const size_t i : changed) {
    for (size_t j = 0; j < replicas.size(); ++j) {
      if (j <= i && std::ranges::binary_search(changed, j)) continue;
      const ReplicaView& a = replicas[std::min(i, j)];
      const ReplicaView& b = replicas[std::max(i, j)];
      if (!a.raft || !b.raft) continue;
      if (const auto index = meets_again(a.raft->log(), b.raft->log()))
        return log_mismatch(a, b, *index);
    }
  }
  started_ = true;
  return std::nullopt;
}

std::optional<Violation> GroupChecker::check_replica(const ReplicaView& replica,
                                                     std::span<const ReplicaView> replicas) {
  Seen& seen = seen_[replica.id];
  if (auto wrong = check_durables(replica, seen)) return wrong;
  if (!replica.raft) return std::nullopt;
  const Raft& raft = *replica.raft;

  const bool restarted = seen.incarnation != replica.incarnation;
  // Damage erased the replica's vote. Forget its self-votes in terms it did not win: they died with
  // the process, so another vote in such a term elects no second leader. Votes for others still
  // count.
  if (restarted && raft.vote_doubtful()) {
    std::erase_if(votes_, [&](const auto& cast) {
      const auto& [by, term] = cast.first;
      const auto led = leaders_.find(term);
      return by == replica.id && cast.second.to == replica.id &&
             (led == leaders_.end() || led->second.id != replica.id);
    });
  }
  const LogIndex commit_before = restarted ? LogIndex{} : seen.commit;
  if (!restarted)
    if (auto wrong = check_monotonic(replica, seen)) return wrong;
  const bool stands = raft.role() == Role::kCandidate || raft.role() == Role::kLeader;
  if (stands && raft.vote() != replica.id) {
    return violated("I-R1 election safety",
                    "{} campaigns or leads in term {} without having voted for itself",
                    at_node(replica.id), raft.term().value)
        .seen(at_node(replica.id), vote_text(seen.term, seen.vote), seen.at)
        .seen(at_node(replica.id), vote_text(raft.term(), raft.vote()));
  }
  if (auto wrong = check_hand_over(replica, seen)) return wrong;
  seen.incarnation = replica.incarnation;
  seen.at = now_;
  seen.term = raft.term();
  seen.vote = raft.vote();
  seen.commit = raft.commit();
  // Compare terms first: after a truncation a newer entry can have a lower index.
  const LogIndex durable = std::min(raft.durable(), raft.log().last().index);
  if (const auto term = raft.log().term_at(durable);
      term && std::pair(*term, durable) > std::pair(seen.claim.term, seen.claim.index))
    seen.claim = {durable, *term};

  const LogIndex prefix = raft.log().prefix().index;
  if (prefix > raft.commit()) {
    return violated("I-R12 snapshots",
                    "{} has dropped the entries up to {}, but has committed only up to {}",
                    at_node(replica.id), prefix.value, raft.commit().value)
        .about(at_entry(prefix));
  }
  // A snapshot from before an unclean election names the survivors too (Raft::snapshot_offer).
  const Configuration& first = raft.log().memberships().front().value;
  if (const auto* there = membership_at(prefix);
      there && first != there->value && !misses_only_learners(raft, there->value) &&
      !(replica.overruled && first.old_voters == there->value.voters)) {
    return with_commit(
               violated("I-R12 snapshots",
                        "the log of {} begins after entry {} with the members \"{}\", but "
                        "they were \"{}\"",
                        at_node(replica.id), prefix.value, first.text(), there->value.text()),
               there->index)
        .about(at_entry(prefix));
  }
  if (raft.role() == Role::kLeader) {
    note_acknowledged(replica.id, raft.term(), durable);
    if (auto wrong = check_leader(replica, replicas, commit_before)) return wrong;
  } else if (raft.role() != Role::kFollower && !raft.asked_as_voter() && !raft.forces_voters() &&
             !(raft.in_doubt() && raft.promised_members().is_voter(replica.id)) &&
             !raft.log().is_voter_since(raft.commit(), replica.id)) {
    return violated("I-R11 voters only", "{} campaigns, but is no voter of \"{}\"",
                    at_node(replica.id), raft.configuration().text());
  }
  if (auto wrong = check_memberships(replica, seen)) return wrong;
  return extend_committed(replica, replicas);
}

std::optional<Violation> GroupChecker::check_monotonic(const ReplicaView& replica,
                                                       const Seen& seen) const {
  const Raft& raft = *replica.raft;
  const auto changed = [&](std::string_view what) -> Violation {
    const std::string name = at_node(replica.id);
    return violated("I-R7 monotonic durables", "{} {}", name, what)
        .seen(name, vote_text(seen.term, seen.vote), seen.at)
        .seen(name, vote_text(raft.term(), raft.vote()));
  };
  if (raft.term() < seen.term) return changed("goes back to an older term");
  // Its own memory of the vote counts, too: nothing but that keeps it from voting again.
  if (raft.term() == seen.term && seen.vote && raft.vote() != seen.vote)
    return changed("changes its vote within a term");
  if (raft.commit() >= seen.commit) return std::nullopt;
  return with_commit(
      violated("I-R7 monotonic durables", "the commit index of {} falls from {} to {}",
               at_node(replica.id), seen.commit.value, raft.commit().value),
      seen.commit);
}

Violation GroupChecker::with_commit(Violation violation, LogIndex index) const {
  violation.subjects.push_back(at_entry(index));
  const auto first = std::ranges::lower_bound(commits_, index, {}, &Commit::up_to);
  const std::optional<Term> term = committed_.term_at(index);
  if (first == commits_.end() || !term) return violation;
  violation.facts.insert(
      violation.facts.begin(),
      {at_node(first->by),
       fmt::format("has committed entry {} of term {}", index.value, term->value), first->at});
  return violation;
}

GroupChecker GroupChecker::before(LogIndex cut) const {
  GroupChecker kept;
  kept.committed_earlier_ = cut - 1;
  if (cut <= committed_.known_from()) return kept;
  kept.committed_ = committed_;
  if (cut <= committed()) kept.committed_.truncate_from(cut);
  for (const LogView::Membership& membership : memberships_)
    if (membership.index < cut) kept.memberships_.push_back(membership);
  return kept;
}

GroupChecker GroupChecker::anew() const {
  GroupChecker kept;
  kept.committed_earlier_ = std::max(committed(), committed_earlier_);
  return kept;
}

// The last one that was committed up to there.
const LogView::Membership* GroupChecker::membership_at(LogIndex index) const {
  const auto behind =
      std::ranges::upper_bound(memberships_, index, {}, &LogView::Membership::index);
  return behind == memberships_.begin() ? nullptr : &*std::prev(behind);
}

void GroupChecker::forget(const ReplicaId& replica) {
  // A leader may still count what the replica had acknowledged before.
  Seen& seen = seen_[replica];
  const EntryId claim = seen.claim;
  seen = {};
  seen.claim = claim;
  std::erase_if(votes_, [&](const auto& cast) { return cast.first.first == replica; });
}

std::optional<Violation> GroupChecker::check_durables(const ReplicaView& replica, Seen& seen) {
  if (replica.durable_hard) {
    const HardState& now = *replica.durable_hard;
    if (seen.durable) {
      const HardState& before = *seen.durable;
      if (now.term < before.term) {
        return violated("I-R7 monotonic durables", "the durable term of {} falls from {} to {}",
                        at_node(replica.id), before.term.value, now.term.value);
      }
      if (now.term == before.term && before.vote && now.vote != before.vote) {
        return violated("I-R7 monotonic durables", "{} changes its vote in term {}",
                        at_node(replica.id), now.term.value);
      }
    }
    seen.durable = now;
  }
  if (replica.raft && replica.durable_log) {
    const LogIndex durable = agreed_up_to(replica.raft->log(), *replica.durable_log);
    if (replica.raft->durable() > durable) {
      return violated("I-R9 durability watermark", "{} claims {}, its disk holds {}",
                      at_node(replica.id), replica.raft->durable().value, durable.value);
    }
  }
  return std::nullopt;
}

// A membership's second half follows its first whatever else is under way.
std::optional<Violation> GroupChecker::check_hand_over(const ReplicaView& replica, Seen& seen) {
  const Raft& raft = *replica.raft;
  std::optional<std::pair<Term, ReplicaId>> now;
  if (const auto to = raft.transferring_to()) now.emplace(raft.term(), *to);
  const LogIndex before = std::exchange(seen.last, raft.log().last().index);
  const bool goes_on = now && std::exchange(seen.hands_over, now) == now;
  if (!now) seen.hands_over.reset();
  if (!goes_on || seen.last <= before || raft.log().configuration_index() == seen.last)
    return std::nullopt;
  return violated("I-R15 hand-over",
                  "{} appends entry {} while it hands its leadership of term {} to {}",
                  at_node(replica.id), seen.last.value, raft.term().value, at_node(now->second))
      .about(at_entry(seen.last));
}

// Only contact with a leader may postpone an election. Otherwise a candidate that cannot win would
// block those that can.
std::optional<Violation> GroupChecker::check_election_timer(const ReplicaView& replica,
                                                            Seen& seen) {
  if (!replica.raft) return std::nullopt;
  const Raft& raft = *replica.raft;
  std::optional<std::pair<Term, ReplicaId>> now;
  if (raft.role() == Role::kFollower && raft.leader()) now.emplace(raft.term(), *raft.leader());
  const bool same =
      std::exchange(seen.follows, now) == now && now && seen.incarnation == replica.incarnation;
  const Instant heard = std::exchange(seen.leader_heard, raft.leader_heard());
  const Instant before = std::exchange(seen.campaigns_at, raft.campaigns_at());
  if (!same || raft.leader_heard() > heard || raft.campaigns_at() <= before) return std::nullopt;
  return violated("I-L1 a leader",
                  "{} postpones its election by {} ms, although it has not heard from its leader",
                  at_node(replica.id), (raft.campaigns_at() - before).ms());
}

std::optional<Violation> GroupChecker::check_new_leader(const ReplicaView& replica) const {
  const Raft& raft = *replica.raft;
  const Term term = raft.term();
  // The commit index when this term began. Earlier terms commit nothing later.
  LogIndex must;
  for (const auto& [in_term, up_to] : committed_by_) {
    if (in_term < term) must = up_to;
  }
  if (const LogIndex agreed = agreed_up_to(raft.log(), committed_); agreed < must) {
    return with_commit(violated("I-R4 leader completeness",
                                "{} leads in term {} without the committed entries {} to {}",
                                at_node(replica.id), term.value, agreed.value + 1, must.value),
                       agreed + 1)
        .seen(at_node(replica.id), "becomes the leader, and " + entry_text(raft.log(), agreed + 1));
  }
  // Holding the entry is not enough: a leader with the wrong membership counts the wrong quorums.
  const LogView::Membership* known = membership_at(must);
  if (known && raft.log().configuration_index() < known->index) {
    return with_commit(violated("I-R10 config safety",
                                "{} leads in term {} and does not know the membership of entry {}",
                                at_node(replica.id), term.value, known->index.value),
                       known->index)
        .seen(at_node(replica.id),
              fmt::format("uses the members \"{}\"", raft.configuration().text()));
  }
  return std::nullopt;
}

std::optional<Violation> GroupChecker::check_leader(const ReplicaView& replica,
                                                    std::span<const ReplicaView> replicas,
                                                    LogIndex commit_before) {
  const Raft& raft = *replica.raft;
  const Term term = raft.term();
  const auto [at, first_seen] =
      leaders_.emplace(term, Leader{replica.id, replica.incarnation, now_});
  if (const Leader& first = at->second;
      first.id != replica.id || first.incarnation != replica.incarnation) {
    const std::string leads = fmt::format("leads in term {}", term.value);
    return violated("I-R1 election safety", "term {} has two leaders", term.value)
        .seen(at_node(first.id), leads, first.since)
        .seen(at_node(replica.id), leads);
  }
  if (first_seen)
    if (auto wrong = check_new_leader(replica)) return wrong;
  if (raft.commit() <= commit_before || raft.commit() <= committed_.last().index) {
    return std::nullopt;
  }
  if (started_ && raft.log().term_at(raft.commit()) != term) {
    return violated("I-R8 commit rule",
                    "{} leads in term {}, and commits up to an entry of an older term",
                    at_node(replica.id), term.value)
        .about(at_entry(raft.commit()))
        .seen(at_node(replica.id), fmt::format("leads in term {}", term.value), at->second.since)
        .seen(at_node(replica.id), entry_text(raft.log(), raft.commit()) + ", and commits it");
  }
  bool known = true;
  const bool quorum = quorum_of(raft.configuration(), [&](const ReplicaId& voter) {
    const ReplicaView* view = find_view(replicas, voter);
    if (!view || !view->durable_log) known = false;
    if (view && view->damaged && acknowledged(voter, term) >= raft.commit()) return true;
    return view && view->durable_log &&
           agreed_up_to(*view->durable_log, raft.log()) >= raft.commit();
  });
  if (started_ && known && !quorum) {
    return violated("I-R8 commit rule", "{} commits {} without a quorum that holds it",
                    at_node(replica.id), raft.commit().value);
  }
  return std::nullopt;
}

std::optional<Violation> GroupChecker::check_memberships(const ReplicaView& replica, Seen& seen) {
  const Raft& raft = *replica.raft;
  const auto memberships = raft.log().memberships();
  const bool unchanged = std::ranges::equal(memberships, seen.memberships);
  size_t uncommitted = 0;
  for (size_t i = 1; i < memberships.size(); ++i) {
    // A new leader may not know yet how much of what it holds is committed.
    if (memberships[i].index > std::max({raft.commit(), committed(), committed_earlier_}))
      ++uncommitted;
    if (unchanged || memberships[i - 1].value.empty()) continue;
    // Damage may hide some of them, which were committed, as all that a hole hides: these two do
    // not follow one another.
    if (const auto* before = membership_at(memberships[i].index - 1);
        before && before->index > memberships[i - 1].index)
      continue;
    if (!replica.overruled && !quorums_meet(memberships[i - 1].value, memberships[i].value)) {
      return violated("I-R10 config safety",
                      "entry {} changes the members from \"{}\" to \"{}\", whose majorities need "
                      "not overlap",
                      memberships[i].index.value, memberships[i - 1].value.text(),
                      memberships[i].value.text())
          .about(at_entry(memberships[i].index))
          .about(at_entry(memberships[i - 1].index));
    }
  }
  if (!unchanged) seen.memberships.assign(memberships.begin(), memberships.end());
  if (raft.role() == Role::kLeader && uncommitted > (replica.overruled ? 2 : 1)) {
    return violated("I-R10 config safety", "{} has {} uncommitted changes of the members at once",
                    at_node(replica.id), uncommitted)
        .about(at_entry(memberships.back().index))
        .about(at_entry(memberships[memberships.size() - 2].index));
  }
  return std::nullopt;
}

// Without access to disks: checks that a quorum has acknowledged the committed entry.
std::optional<Violation> GroupChecker::check_claimed(const Raft& leader,
                                                     std::span<const ReplicaView> replicas) const {
  const LogView& log = leader.log();
  const LogIndex commit = leader.commit();
  bool known = true;
  const bool quorum = quorum_of(leader.configuration(), [&](const ReplicaId& voter) {
    const ReplicaView* view = find_view(replicas, voter);
    if (view && view->raft &&
        std::min(view->raft->durable(), agreed_up_to(view->raft->log(), log)) >= commit)
      return true;
    // The voter may since have lost the entry, or be down.
    const auto seen = seen_.find(voter);
    if (seen == seen_.end()) return false;
    const EntryId claim = seen->second.claim;
    if (claim.index >= commit && !log.contains(claim)) known = false;
    return claim.index >= commit;
  });
  if (quorum || !known) return std::nullopt;
  std::string held;
  for (const ReplicaView& view : replicas)
    if (view.raft)
      held +=
          fmt::format("{}{} has synced up to {}", held.empty() ? "" : ", ", at_node(view.id),
                      std::min(view.raft->durable(), agreed_up_to(view.raft->log(), log)).value);
  return violated("I-R8 commit rule",
                  "{} commits entry {}, which no quorum of the members \"{}\" has on disk",
                  at_node(leader.options().self), commit.value, leader.configuration().text())
      .about(at_entry(commit))
      .seen(at_node(leader.options().self),
            fmt::format("has committed entry {}, while {}", commit.value, held));
}

std::optional<Violation> GroupChecker::extend_committed(const ReplicaView& replica,
                                                        std::span<const ReplicaView> replicas) {
  const Raft& raft = *replica.raft;
  const LogView& log = raft.log();
  const LogIndex shared = std::min(raft.commit(), committed_.last().index);
  if (const auto apart = first_difference(log, committed_); apart && *apart <= shared) {
    return with_commit(violated("I-R4 committed stays",
                                "two different entries are committed at index {}", apart->value),
                       *apart)
        .seen(at_node(replica.id), entry_text(log, *apart) + ", and has committed it");
  }
  if (raft.commit() <= committed_.last().index) return std::nullopt;
  // A leader that commits its own removal has stepped down by the time it is looked at.
  const auto leader = leaders_.find(raft.term());
  const bool led = leader != leaders_.end() && leader->second.id == replica.id;
  // A sole voter is its own quorum, and its recovery commits up to a damaged entry.
  const bool is_alone =
      replica.overruled && raft.configuration().all_voters() == std::vector{replica.id};
  const bool is_new = started_ && (led || raft.commit() > committed_earlier_);
  if (is_new && !led && !is_alone) {
    return violated("I-R8 commit rule", "{} commits entry {} before any leader did",
                    at_node(replica.id), raft.commit().value)
        .about(at_entry(raft.commit()));
  }
  // Salvage::check_final() needs no quorum. I-R4 still demands the entry of every later leader.
  const bool is_given_up = replica.overruled && log.prefix().index == raft.commit();
  if (is_new && !replica.durable_log && !is_given_up)
    if (auto wrong = check_claimed(raft, replicas)) return wrong;
  for (const LogView::Membership& membership : log.memberships())
    if (membership.index > committed_.last().index && membership.index > log.prefix().index &&
        membership.index <= raft.commit())
      memberships_.push_back(membership);
  // After a loss, the first log that is seen may have a hole that hides terms.
  if (log.known_from() > committed_.last().index) committed_.reset(log.at(log.known_from()), {});
  for (LogIndex i = committed_.last().index + 1; i <= raft.commit(); ++i)
    committed_.append(log.at(i));
  commits_.push_back({raft.commit(), replica.id, now_});
  if (committed_by_.empty() || committed_by_.back().first < raft.term()) {
    committed_by_.emplace_back(raft.term(), raft.commit());
  } else {
    committed_by_.back().second = raft.commit();
  }
  return std::nullopt;
}

std::optional<Violation> GroupChecker::check_vote(const ReplicaId& from, Term term,
                                                  const ReplicaId& to) {
  const Vote& first = votes_.emplace(std::pair(from, term), Vote{to, now_}).first->second;
  if (first.to == to) return std::nullopt;
  return violated("I-R1 election safety", "{} votes twice in term {}", at_node(from), term.value)
      .seen(at_node(from), vote_text(term, first.to), first.at)
      .seen(at_node(from), vote_text(term, to));
}

std::optional<Violation> GroupChecker::on_sent(ReplicaId from, ReplicaId to, const Message& message,
                                               std::span<const ReplicaView> replicas) {
  const ReplicaView* sender = find_view(replicas, from);
  if (!sender) return std::nullopt;
  if (const auto* reply = std::get_if<VoteReply>(&message);
      reply && reply->granted && !reply->pre) {
    if (auto wrong = check_vote(from, reply->term, to)) return wrong;
    if (sender->durable_hard && *sender->durable_hard != HardState{reply->term, to}) {
      return violated("I-R1 election safety",
                      "the vote of {} in term {} left before it was durable", at_node(from),
                      reply->term.value);
    }
  }
  if (const auto* request = std::get_if<VoteRequest>(&message); request && !request->pre) {
    // A candidate has voted for itself.
    if (auto wrong = check_vote(from, request->term, from)) return wrong;
  }
  if (const auto* reply = std::get_if<AppendReply>(&message); reply && reply->ok) {
    note_acknowledged(from, reply->term, reply->match);
    return on_acknowledged(*sender, *reply, replicas);
  }
  return std::nullopt;
}

void GroupChecker::note_acknowledged(const ReplicaId& replica, Term term, LogIndex index) {
  LogIndex& known = seen_[replica].acknowledged[term];
  known = std::max(known, index);
}

LogIndex GroupChecker::acknowledged(const ReplicaId& replica, Term term) const {
  const auto seen = seen_.find(replica);
  if (seen == seen_.end()) return {};
  const auto in_term = seen->second.acknowledged.find(term);
  return in_term == seen->second.acknowledged.end() ? LogIndex{} : in_term->second;
}

std::optional<Violation> GroupChecker::check_claims(std::span<const ReplicaView> replicas) const {
  for (const ReplicaView& replica : replicas) {
    if (!replica.raft) continue;
    const Raft& raft = *replica.raft;
    // The newest such entry is enough: whatever reaches it reaches the others.
    for (const auto& [term, up_to] : committed_by_ | std::views::reverse) {
      const EntryId entry{std::min(up_to, acknowledged(replica.id, term)), term};
      if (!committed_.contains(entry)) continue;
      if (reaches(raft.log().last(), entry) ||
          (raft.doubt() && reaches(raft.doubt()->claim, entry)))
        break;
      return with_commit(violated("I-R16 claims",
                                  "{} acknowledged the committed entry {} of term {}, and would "
                                  "vote for a log without it",
                                  at_node(replica.id), entry.index.value, term.value),
                         entry.index)
          .seen(at_node(replica.id),
                fmt::format("has a log that ends at entry {} of term {}, and {}",
                            raft.log().last().index.value, raft.log().last().term.value,
                            raft.doubt() ? fmt::format("claims entry {} of term {}",
                                                       raft.doubt()->claim.index.value,
                                                       raft.doubt()->claim.term.value)
                                         : "is not in doubt"));
    }
  }
  return std::nullopt;
}

std::optional<Violation> GroupChecker::on_acknowledged(const ReplicaView& follower,
                                                       const AppendReply& reply,
                                                       std::span<const ReplicaView> replicas) {
  if (!follower.durable_log && !follower.raft) return std::nullopt;
  const LogView& held = follower.durable_log ? *follower.durable_log : follower.raft->log();
  if (follower.durable_log && reply.match > held.last().index) {
    return violated("I-R9 durability watermark", "{} acknowledges {}, its disk ends at {}",
                    at_node(follower.id), reply.match.value, held.last().index.value);
  }
  for (const ReplicaView& view : replicas) {
    if (!view.raft || view.raft->role() != Role::kLeader || view.raft->term() != reply.term)
      continue;
    const LogIndex agreed = agreed_up_to(view.raft->log(), held);
    if (reply.match > agreed) {
      return violated("I-R6 match bound",
                      "{} acknowledges entry {}, but shares its leader's log only up to entry {}",
                      at_node(follower.id), reply.match.value, agreed.value)
          .about(at_entry(agreed + 1))
          .seen(at_node(view.id), entry_text(view.raft->log(), agreed + 1))
          .seen(at_node(follower.id), entry_text(held, agreed + 1));
    }
  }
  return std::nullopt;
}

}  // namespace taffrail
