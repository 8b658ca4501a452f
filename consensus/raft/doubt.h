// The state of a replica that may have lost the end of its log. The rule and its argument are in
// doubt.cc.
#pragma once

#include <optional>
#include <vector>

#include "base/units.h"
#include "consensus/raft/configuration.h"

namespace taffrail {

/// Whether a log that ends at `log` is at least as far as one that ends at `other`: the later last
/// term wins, and of equal ones the longer log (Raft paper, 5.4.1).
constexpr bool reaches(EntryId log, EntryId other) {
  return log.term > other.term || (log.term == other.term && log.index >= other.index);
}

/// The newest membership that a replica has stored, which survives the loss of its entry.
struct StoredMembers {
  EntryId entry;
  Configuration members;
};

/// What is known of a group's replicas outside of its log: for a partition, its record in group 0.
struct Assignment {
  /// Nothing here is used while this lies below the revision of the replica's own membership.
  int64_t revision = -1;
  /// The replicas of the last move that was finished; empty for group 0, which has no record.
  std::vector<ReplicaId> finished{};
  /// While a move is under way: every replica that may be a member. Otherwise empty.
  std::vector<ReplicaId> moving{};
  /// Replicas whose disk was replaced, or whose broker was unregistered.
  std::vector<ReplicaId> lost{};
  /// The highest term that is known to have had a leader.
  Term led_in{};
};

/// The voters whose logs decide what `members` has committed, sorted. Voters that a finished move
/// has removed are left out, and so are lost disks.
std::vector<ReplicaId> voters_to_poll(const Configuration& members, const Assignment& assignment);

struct Doubt {
  /// The replica acknowledged nothing that it may have lost after this term.
  Term since;
  /// No committed entry that it acknowledged lies beyond both this and its log.
  EntryId claim;
  /// The term and the vote may be lost too, so `since` is not known yet and the claim has no bound.
  bool term_lost = false;
  std::optional<StoredMembers> stored{};
  std::vector<ReplicaId> left_out{};  ///< An operator has given these voters up.
  /// While `term_lost`: the voters of the furthest log that has answered, which ends at `named_by`.
  std::vector<ReplicaId> named{};
  EntryId named_by{};

  // The poll under way.

  enum class Round : uint8_t { kNone, kFirst, kSecond };
  struct Voter {
    ReplicaId replica;
    bool answered = false;  ///< In this round.
    uint64_t run = 0;       ///< PollAnswer::run in the first round.
  };
  Round round = Round::kNone;
  uint64_t number = 0;  ///< Poll::number of this round.
  std::vector<Voter> voters{};
  bool leader_answered = false;
  EntryId furthest{};  ///< Among the answers of the second round.
  Instant retry{};

  /// The voters that have not answered this round.
  std::vector<ReplicaId> silent() const;
};

}  // namespace taffrail
