// The messages between a group's replicas. Each message travels with its group and both replicas
// named outside of it (wire.h); payloads travel beside the metas, in the same order.
#pragma once

#include <variant>
#include <vector>

#include "base/entry.h"
#include "consensus/raft/configuration.h"

namespace taffrail {

/// RequestVote, and with `pre` the question whether asking would be of use (Raft thesis, 9.6).
struct VoteRequest {
  Term term{};     ///< The candidate's; with `pre` the term it would campaign in.
  EntryId last{};  ///< The end of its log.
  bool pre = false;
  bool transfer = false;  ///< A leadership transfer: vote despite a live leader.
  bool operator==(const VoteRequest&) const = default;
};

struct VoteReply {
  Term term{};  ///< The voter's term; in a granted pre-vote, the requested term.
  bool pre = false;
  bool granted = false;
  bool operator==(const VoteReply&) const = default;
};

/// AppendEntries. Without entries it asks whether `prev` is held, and tells the commit index.
struct AppendRequest {
  Term term{};
  uint64_t serial = 0;  ///< Counts the requests of this leader to this replica, from 1 on.
  EntryId prev{};
  LogIndex commit{};
  std::vector<EntryMeta> entries{};  ///< Indexes continue from `prev`.
  /// The decoded payloads of the kConfig entries among `entries`, in order. Not sent twice: the
  /// receiver takes them from the payloads (wire.h, fill_configurations) before it calls Raft.
  std::vector<Configuration> configurations{};
  LogIndex last() const { return prev.index + static_cast<int64_t>(entries.size()); }
  bool operator==(const AppendRequest&) const = default;
};

struct AppendReply {
  Term term{};
  uint64_t serial = 0;  ///< The request's serial; 0 if the reply only reports the term.
  bool ok = false;
  LogIndex match{};  ///< If ok: this log equals the leader's up to here, and is durable up to here.
  EntryId hint{};    ///< If not: where the two logs may still agree (LogView::hint_for).
  bool operator==(const AppendReply&) const = default;
};

/// With write.caching a follower sends this at once, and its AppendReply after the sync (held.cc).
struct HeldReply {
  Term term{};
  uint64_t serial = 0;  ///< The request's serial.
  LogIndex held{};      ///< This log equals the leader's up to here, at least in memory.
  bool operator==(const HeldReply&) const = default;
};

/// "This entry is committed", when there is nothing else to send. No reply.
struct CommitNotice {
  Term term{};
  EntryId commit{};  ///< A follower that does not hold this very entry ignores the notice.
  bool operator==(const CommitNotice&) const = default;
};

/// "Campaign at once": the end of a leadership transfer (Raft thesis, 3.10).
struct TimeoutNow {
  Term term{};
  bool operator==(const TimeoutNow&) const = default;
};

/// InstallSnapshot: what the leader would send. The state itself is moved by the drivers.
struct SnapshotOffer {
  Term term{};
  EntryId last{};                 ///< The last entry that the snapshot covers.
  Configuration configuration{};  ///< The membership at `last`; may be joint.
  bool operator==(const SnapshotOffer&) const = default;
};

struct SnapshotReply {
  Term term{};
  /// Durable and equal to the leader's log up to here: by the snapshot, or without it.
  LogIndex match{};
  bool operator==(const SnapshotReply&) const = default;
};

/// "Where does your log end?": asked by a replica in doubt (doubt.cc).
struct Poll {
  Term term{};
  uint64_t number = 0;  ///< Random, so that a late answer to an earlier round does not count.
  EntryId last{};       ///< The end of the asking log; a leader refills it from there.
  bool operator==(const Poll&) const = default;
};

/// Leaves once the term and the log that it reports are durable.
struct PollAnswer {
  Term term{};
  uint64_t number = 0;
  EntryId last{};
  bool leads = false;
  uint64_t run = 0;                 ///< Differs between any two starts of the answering replica.
  std::vector<ReplicaId> voters{};  ///< The voters of its newest membership.
  bool operator==(const PollAnswer&) const = default;
};

/// What versions before 0.3 send in place of a Poll. Its term is reported, not adopted.
struct TailQuery {
  Term term{};
  EntryId last{};  ///< Where the asking log ends now.
  bool operator==(const TailQuery&) const = default;
};

struct TailAnswer {
  Term term{};
  EntryId asked{};
  /// The responder's last entry. If not beyond `asked`, it holds none of the lost entries.
  EntryId last{};
  bool doubtful = false;  ///< The answering log may have lost its own end: it proves nothing.
  /// The responder's latest voters: a replica that lost its tail may have lost them too.
  std::vector<ReplicaId> voters{};
  bool operator==(const TailAnswer&) const = default;
};

using Message =
    std::variant<VoteRequest, VoteReply, AppendRequest, AppendReply, CommitNotice, TimeoutNow,
                 SnapshotOffer, SnapshotReply, TailQuery, TailAnswer, Poll, PollAnswer, HeldReply>;

inline Term term_of(const Message& message) {
  return std::visit([](const auto& m) { return m.term; }, message);
}

}  // namespace taffrail
