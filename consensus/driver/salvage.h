// What a leader finds out before an unclean election gives up damaged data: which entries some
// replica can still read, and whether another replica could repair the rest.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/driver/driver.h"
#include "consensus/driver/intact.h"

namespace taffrail {

/// Committed entries that no replica can read.
struct LogGap {
  LogIndex first;
  LogIndex end;
  Offset base_offset;
  Offset next_offset;
  Term term;                   ///< The highest that they can have.
  int64_t max_timestamp = -1;  ///< Their own, or that of the next entry.
};

/// The snapshot of a replica whose log does not reach the leader's.
struct OlderSnapshot {
  BrokerId node;
  EntryId last;
  Slice state;
};

/// Lives during GroupEvents::give_up(). Every call fails with kBusy if the leadership has ended, if
/// another replica does not answer, or if an ordinary repair is possible.
class Salvage {
 public:
  Salvage(RaftGroupState& group, std::vector<ReplicaId> others);

  /// The entries from `first` on that this or another replica can read, up to the first that none
  /// can, or up to `end`. Empty if a gap begins at `first`.
  Result<std::vector<Entry>> read_intact(Task& task, LogIndex first, LogIndex end);
  /// Why the last result of read_intact() may be of another history; nothing if it cannot be.
  std::optional<std::string> doubt_about_intact() const;
  /// The gap that begins at `first`.
  Result<LogGap> find_gap(Task& task, LogIndex first);
  /// The first entries of `gap` as another replica holds them, if they fit there. That replica does
  /// not know whether they were committed, and the damage hides the terms that would show it.
  Result<std::vector<Entry>> read_unconfirmed(Task& task, const LogGap& gap);
  /// Puts `entries` in the place of the log's first damaged entries.
  Result<> fill(Task& task, std::span<const Entry> entries);
  /// The present states of the other replicas that have one.
  Result<std::vector<Slice>> read_states(Task& task);
  /// Checks that no other replica has a snapshot for a repair, and returns the latest older one.
  Result<std::optional<OlderSnapshot>> check_no_snapshot(Task& task);
  /// Some entries that follow `last` in the log of this or another replica. Empty if none has any.
  Result<std::vector<Entry>> read_after(Task& task, EntryId last);
  /// Checks that no other replica has intact records in place of the compacted file.
  Result<> check_no_compacted_file(Task& task);
  /// After that check: the offset of `file` below which any replica may have forgotten tombstones.
  Offset forgotten_below(const CompactedFile& file) const;
  /// After one of those checks: whether another replica would give up less as the leader, but
  /// cannot take over before the holes of this log are filled.
  bool do_holes_delay_hand_over() const { return holes_delay_hand_over_; }
  /// The first part of `file` from the offset `from` on that this or another replica can read. It
  /// is empty if there is none. `before` is the last entry that was taken.
  Result<IntactRun> read_compacted(Task& task, const CompactedFile& file, EntryId before,
                                   Offset from);
  /// Checks that every member was asked, and that every later leader will hold the log up to
  /// `last`, an entry of this term.
  Result<> check_final(Task& task, EntryId last);
  /// Commits the log up to such an entry, after a snapshot up to there has been installed.
  void commit_snapshot(EntryId last, const Configuration& members);

 private:
  struct LogSpan {
    ReplicaId replica;
    EntryId prefix;
    EntryId last;
  };

  struct CommittedEnd {
    BrokerId of;
    EntryId last;
    Offset next_offset;  ///< kNoOffset if it is unknown.
  };

  Result<> check_leads() const;
  /// The last committed entries of the other replicas, if they lie before the end of the first
  /// hole.
  Result<std::vector<CommittedEnd>> committed_ends(Task& task);
  /// Whether `entry` of that replica's log is certainly this log's too.
  Result<bool> is_proven(Task& task, const ReplicaId& other, EntryId entry, bool is_stored);
  bool has_stored(const ReplicaId& other, LogIndex index) const;
  /// Fails if that replica can take over as the leader, and begins the transfer.
  Result<> hand_over_if_possible(const ReplicaId& other);
  Result<std::vector<Entry>> read_copy(Task& task, const ReplicaId& other, LogIndex first,
                                       LogIndex end);
  Result<LogGap> find_whole_gap(Task& task, LogIndex first);
  Result<std::vector<Entry>> read_anywhere(Task& task, LogIndex first, LogIndex end);
  Result<std::vector<Entry>> read_held(Task& task, const ReplicaId& replica, LogIndex first,
                                       LogIndex end);
  Result<bool> contradicts(Task& task, const ReplicaId& replica, EntryId entry);
  Result<std::vector<LogSpan>> rank_logs(Task& task);
  Result<IntactRun> read_run(Task& task, const ReplicaId& other, Offset from,
                             std::optional<Term> term);

  RaftGroupState& g_;
  const Term term_;
  const std::vector<ReplicaId> others_;
  /// The latest run of batches from the damaged compacted file of each replica.
  std::map<ReplicaId, std::vector<Entry>> copies_;
  Offset forgotten_below_;
  bool holes_delay_hand_over_ = false;
  EntryId after_gap_;  ///< The first entry with an intact header that find_whole_gap() last met.
  std::set<int32_t> witnesses_;  ///< Only the commit point of one of these has proven an entry.
  /// The result of committed_ends(), by the end of the hole.
  std::map<LogIndex, std::vector<CommittedEnd>> committed_ends_;
};

}  // namespace taffrail
