// What must hold across all replicas of a group, at every moment and over the whole history.
// Checked from outside the replicas. docs/internals/invariants.md lists them by name.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/violation.h"
#include "consensus/raft/raft.h"

namespace taffrail {

/// A replica as the checker sees it.
struct ReplicaView {
  ReplicaId id;
  uint64_t incarnation = 0;    ///< Counts the starts of the replica.
  const Raft* raft = nullptr;  ///< Null while it is down.
  /// What a power cut at this moment would leave; null if that is not known. The checks that need
  /// it (I-R9, and half of I-R1, I-R6 and I-R7) are left out then, and I-R8 takes the replicas'
  /// word.
  const HardState* durable_hard = nullptr;
  const LogView* durable_log = nullptr;
  /// Its disk has lost entries at some time, so I-R8 counts what it acknowledged before.
  bool damaged = false;
  /// An unclean election or a loss may have changed the members without their majority.
  bool overruled = false;
};

/// Watches one group: call check() after every step of any replica, on_sent() for every message
/// that leaves one. Both give the first violation, "I-R4 committed stays: ...", or nothing. Keeps
/// the ghost state: leaders, votes and committed entries. The subjects of a violation have no name,
/// because the checker does not know the group's.
class GroupChecker {
 public:
  /// A new checker that knows only the committed entries before `cut`, because the rest are lost.
  GroupChecker before(LogIndex cut) const;
  /// A checker that knows only how far earlier leaders have committed.
  GroupChecker anew() const;
  /// The time of the calls that follow. It only dates the facts of violations.
  void set_time(Instant now) { now_ = now; }
  std::optional<Violation> check(std::span<const ReplicaView> replicas);
  std::optional<Violation> on_sent(ReplicaId from, ReplicaId to, const Message& message,
                                   std::span<const ReplicaView> replicas);

  /// I-R16: the claim or the log of each running replica reaches every committed entry that it has
  /// acknowledged. Call it after check(), and only while harmed replicas have been no majority.
  std::optional<Violation> check_claims(std::span<const ReplicaView> replicas) const;

  /// The highest commit index observed in the group.
  LogIndex committed() const { return committed_.last().index; }
  /// The terms of what was committed.
  const LogView& committed_log() const { return committed_; }

  /// The replica left the group and lost its state. Its id may be reused.
  void forget(const ReplicaId& replica);

 private:
  struct Seen {
    uint64_t incarnation = 0;
    Instant at;  ///< When the term, vote and commit index below were last checked.
    Term term;
    std::optional<ReplicaId> vote;
    LogIndex commit;
    std::optional<HardState> durable;
    EntryId claim;  ///< The last entry that it reported durable.
    /// How far it has acknowledged the log of each term's leader, who may be itself.
    std::map<Term, LogIndex> acknowledged;
    std::optional<std::pair<Term, ReplicaId>> hands_over;  ///< A transfer's term and target.
    std::optional<std::pair<Term, ReplicaId>> follows;     ///< The term and the leader it follows.
    Instant leader_heard;
    Instant campaigns_at;
    LogIndex last;
    std::vector<LogView::Membership> memberships;  ///< Found to overlap; not looked at again.
    /// A digest of the checked state; 0 before the first check and while disk contents are known.
    uint64_t look = 0;
  };
  struct Leader {
    ReplicaId id;
    uint64_t incarnation = 0;
    Instant since;
  };
  struct Vote {
    ReplicaId to;
    Instant at;
  };
  struct Commit {
    LogIndex up_to;
    ReplicaId by;
    Instant at;
  };
  /// Adds the entry as a subject, and its first commit as a fact.
  Violation with_commit(Violation violation, LogIndex index) const;
  std::optional<Violation> check_monotonic(const ReplicaView& replica, const Seen& seen) const;
  std::optional<Violation> check_new_leader(const ReplicaView& replica) const;
  std::optional<Violation> check_vote(const ReplicaId& from, Term term, const ReplicaId& to);
  std::optional<Violation> check_replica(const ReplicaView& replica,
                                         std::span<const ReplicaView> replicas);
  std::optional<Violation> check_leader(const ReplicaView& replica,
                                        std::span<const ReplicaView> replicas,
                                        LogIndex commit_before);
  std::optional<Violation> check_durables(const ReplicaView& replica, Seen& seen);
  std::optional<Violation> check_hand_over(const ReplicaView& replica, Seen& seen);
  std::optional<Violation> check_election_timer(const ReplicaView& replica, Seen& seen);
  std::optional<Violation> check_memberships(const ReplicaView& replica, Seen& seen);
  std::optional<Violation> extend_committed(const ReplicaView& replica,
                                            std::span<const ReplicaView> replicas);
  const LogView::Membership* membership_at(LogIndex index) const;
  std::optional<Violation> check_claimed(const Raft& leader,
                                         std::span<const ReplicaView> replicas) const;
  void note_acknowledged(const ReplicaId& replica, Term term, LogIndex index);
  LogIndex acknowledged(const ReplicaId& replica, Term term) const;
  std::optional<Violation> on_acknowledged(const ReplicaView& follower, const AppendReply& reply,
                                           std::span<const ReplicaView> replicas);

  Instant now_;
  std::map<Term, Leader> leaders_;
  std::map<std::pair<ReplicaId, Term>, Vote> votes_;
  std::vector<Commit> commits_;  ///< Each advance of the commit index, ascending.
  std::map<ReplicaId, Seen> seen_;
  LogView committed_;
  std::vector<LogView::Membership> memberships_;  ///< Committed memberships, ascending.
  bool started_ = false;
  LogIndex committed_earlier_;
  /// Up to which index things were committed by the end of which term; both ascending.
  std::vector<std::pair<Term, LogIndex>> committed_by_;
};

/// Up to where `a` and `b` are known to be the same: the end of the shorter one, or what comes
/// before the first difference.
LogIndex agreed_up_to(const LogView& a, const LogView& b);

/// True if a quorum of one is bound to meet a quorum of the other, counting halves while joint.
/// Tries all subsets: for groups of up to about ten.
bool quorums_meet(const Configuration& a, const Configuration& b);

}  // namespace taffrail
