// Repair: fetches committed entries that are unreadable here from other replicas.
#pragma once

#include <set>

#include "consensus/driver_group.h"

namespace taffrail {

/// Entries in the responses of the services "entries" and "compacted". Errors: kCorrupt.
Chain encode_entries(const std::vector<Entry>& entries);
Result<std::vector<Entry>> decode_entries(const Slice& answer);

class LogRepairs {
 public:
  explicit LogRepairs(DriverState& driver) : driver_(driver) {}

  /// Queues a group whose log has a hole or a damaged compacted file.
  void want(const PartitionKey& key);
  /// The fiber that repairs them.
  void run(Task& task);
  /// Call after a repair, so that Raft, followers and readers use the repaired entries.
  void resume(RaftGroupState& g);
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
