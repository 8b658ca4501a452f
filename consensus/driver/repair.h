// Repair: fetches committed entries that are unreadable here from other replicas.
#pragma once

#include <set>

#include "consensus/driver/group.h"

namespace taffrail {

/// Entries in the responses of the services "entries" and "compacted". Errors: kCorrupt.
Chain encode_entries(const std::vector<Entry>& entries);
Result<std::vector<Entry>> decode_entries(const Slice& answer);

/// Calls the "entries" service of `node`. Errors: as PeerChannel::call and serve_entries().
Result<Slice> call_for_entries(Task& task, DriverState& driver, BrokerId node,
                               const PartitionKey& key, LogIndex first, LogIndex end);

/// Checks that the entries of `source` up to `last` are those that this log held, or replace them
/// after an unclean election. `vouched` is the result of an earlier LogRepairs::vouches(). Errors:
/// kInvalid, kUnavailable.
Result<> check_same_history(const RaftGroupState& g, const ReplicaId& source, EntryId last,
                            bool vouched);

class LogRepairs {
 public:
  explicit LogRepairs(DriverState& driver) : driver_(driver) {}

  /// Queues a group whose log has a hole or a damaged compacted file.
  void want(const PartitionKey& key);
  /// The fiber that repairs them.
  void run(Task& task);
  /// Call after a repair, so that Raft, followers and readers use the repaired entries.
  void resume(RaftGroupState& g);
  /// Whether `member` can be trusted with the entries whose terms a hole hides. It may ask that
  /// replica, so the group may be gone afterwards.
  bool vouches(Task& task, const RaftGroupState& g, const ReplicaId& member);
  /// The "entries" service.
  Result<Chain> serve_entries(Task& task, Slice body);

  void count_repair() { ++repaired_; }
  /// See RaftDriver::repaired().
  uint64_t repaired() const { return repaired_; }

 private:
  bool repair(Task& task, const PartitionKey& key);
  bool fill_first_hole(Task& task, RaftGroupState& asked, const ReplicaId& member);
  void refresh_view(RaftGroupState& g);

  DriverState& driver_;
  std::set<PartitionKey> holed_;
  WaitQueue wake_;
  uint64_t repaired_ = 0;
};

}  // namespace taffrail
