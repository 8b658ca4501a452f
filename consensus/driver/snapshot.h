// Snapshots between replicas: for a member that is behind the leader's log, and for one whose
// damage the others no longer hold as entries.
//
// A log's compacted file goes with its snapshot, whole and from one replica. That keeps I-S17: a
// replica that missed a tombstone gives up its own old value, too. Pieces of two files never meet.
#pragma once

#include <functional>
#include <set>

#include "consensus/driver/group.h"

namespace taffrail {

/// Another replica's snapshot.
struct PeerSnapshot {
  BrokerId from;
  EntryId last;
  Slice state;
  std::optional<CompactionState> compacted;  ///< The file that goes with it,
  Offset start;                              ///< and where reading starts in that.
  bool is_for_learner = false;               ///< The copy of the file may be throttled.
};

/// Calls the "compacted" service for the file of `snapshot`. Errors: kCorrupt if that is damaged.
Result<Slice> call_for_chunk(Task& task, DriverState& driver, const PartitionKey& key,
                             const PeerSnapshot& snapshot, LogIndex from);

class SnapshotExchange {
 public:
  explicit SnapshotExchange(DriverState& driver) : driver_(driver) {}

  /// Carries out effect::WantSnapshot, on a fiber of its own.
  void offer(const PartitionKey& key, const ReplicaId& to);
  /// The services "snapshot" and "compacted".
  Result<Chain> serve_snapshot(Task& task, Slice body);
  Result<Chain> serve_compacted(Task& task, Slice body);

  /// Carries out effect::FetchSnapshot, on a fiber of its own.
  void fetch(const PartitionKey& key, const effect::FetchSnapshot& fetch);
  /// A replica that refuses records never gets the commands behind them. This soon moves its log
  /// start to the leader's, on a fiber of its own.
  void follow_start(const PartitionKey& key);
  /// Replaces the front of the log with the snapshot of `member`. Returns false if it could not.
  bool skip_to_start(Task& task, RaftGroupState& asked, const ReplicaId& member,
                     std::optional<LogIndex> least = {});
  /// Asks `node` for its snapshot. It responds if it leads the group, or if its log begins after
  /// entry `least`. Errors: as PeerChannel::call; kCorrupt.
  Result<PeerSnapshot> call_for_snapshot(Task& task, BrokerId node, const PartitionKey& key,
                                         Duration wait, std::optional<LogIndex> least = {});

 private:
  Result<std::shared_ptr<CompactedFile>> copy_compacted(Task& task, const GroupRef& group,
                                                        const PeerSnapshot& snapshot,
                                                        CompactedWriter& writer);
  Result<> take_snapshot(Task& task, const GroupRef& group, const PeerSnapshot& snapshot,
                         const std::function<Result<Configuration>(RaftGroupState&)>& prepare);
  void run_fetch(Task& task, const GroupRef& group, const effect::FetchSnapshot& fetch);
  void run_following(Task& task);

  DriverState& driver_;
  std::set<PartitionKey> refusing_;  ///< They wait for run_following().
  bool is_following_ = false;
};

}  // namespace taffrail
