// When a replica compacts its log, and what the partition does around a pass. Each replica decides
// by itself. Only forgetting is agreed: the leader proposes an offset below which tombstones and
// markers may be removed.
//
//     a check finds enough dirty bytes --> plan, end the segment --> the next check runs a pass -->
//     save the snapshot --> install the file --> Raft's log begins after the file
//
// Followers and readers that keep up have read the planned entries by the next check. There are two
// checks in each interval of the cleaner, so that a pass runs within one interval of becoming due.
#pragma once

#include <algorithm>
#include <map>
#include <optional>

#include "partition/cleanup/compaction_scan.h"
#include "partition/partition.h"

namespace taffrail {

class CompactedWriter;
struct PartitionState;

class Compaction {
 public:
  explicit Compaction(PartitionState& partition) : p_(partition) {}

  /// Starts or wakes the compactor's fiber, if there is work for it.
  void wake();
  /// Drops the plan, which was made under the previous config.
  void on_config_change();
  /// Another replica waits for a compacted file that reaches `through`.
  void request(LogIndex through);
  /// Applies a committed kForget.
  void allow_forgetting(Offset below) { forget_below_ = std::max(forget_below_, below); }

  /// Tombstones and markers below this offset may be removed.
  Offset forget_below() const { return forget_below_; }
  /// The producer table has dropped the aborted ranges that end below this offset.
  Offset aborted_from() const { return aborted_from_; }
  /// Takes both offsets from a snapshot.
  void restore(Offset forget_below, Offset aborted_from);

  /// Whether the topic limits how long a replaced record stays on the disk.
  bool erases() const;
  /// If so, has the write-ahead log erase the dropped entries in time.
  void erase_dropped();
  Partition::CompactionView view() const;

 private:
  bool has_work() const;
  void run(Task& task);
  Duration check_interval() const;
  Result<> check(Task& task);
  LogIndex last_compactable() const;
  Offset first_undecided() const;
  CompactionScan scan_log(WallTime time, bool awaits_uploads = true) const;
  bool is_erasure_late(WallTime time) const;
  bool is_due(WallTime time) const;
  Result<WallTime> obtain_clearance(Task& task);
  bool is_awaited_by_members(LogIndex through);
  Result<> compact_through(Task& task, LogIndex through, std::optional<WallTime> cleared);
  Result<> run_pass(Task& task, LogIndex through, std::optional<WallTime> cleared,
                    CompactedWriter& writer);
  void drop_aborted_ranges(Offset clean_point);

  PartitionState& p_;
  Offset forget_below_;
  Offset aborted_from_;
  std::optional<LogIndex> planned_;  ///< The next check compacts up to here.
  std::optional<LogIndex> wanted_;   ///< See request().
  std::map<ReplicaId, LogIndex>
      matches_;  ///< On the leader, the members' positions at the last check.
  bool running_ = false;
  WaitQueue wake_;
};

}  // namespace taffrail
