// Where a replica's log begins. Retention and DeleteRecords propose a new start as a command. Once
// the command is applied, readers no longer see the records; housekeeping then deletes them.
#pragma once

#include <optional>

#include "partition/command.h"
#include "partition/partition.h"

namespace taffrail {

struct PartitionState;

class LogStart {
 public:
  explicit LogStart(PartitionState& partition) : p_(partition) {}

  /// The first offset that readers may see. The log itself may still begin earlier, or, if
  /// records are only in the bucket, later.
  Offset visible() const;
  /// No record below this offset is visible or in the log.
  Offset carried_out() const;
  /// The entry for a kSetLogStart to `start`; 0 if the record there is only in the bucket.
  LogIndex entry_of(Offset start) const;
  /// The furthest start that was applied, whether or not the log has moved. Snapshots store it.
  PartitionCommand requested() const { return requested_.value_or(PartitionCommand{}); }
  /// Applies a committed kSetLogStart.
  void apply(PartitionCommand command);
  /// Takes the start from a snapshot.
  void restore(const PartitionCommand& requested);
  /// Schedules a move if the log begins before the requested start or the local start.
  void resume();

  /// Whether a tiered log begins after records that are neither deleted nor in its table. The
  /// state is then older than the log's beginning, or has lost an entry.
  bool has_gap() const;
  /// Returns whether the leadership is going to another replica, which may have no gap.
  bool hand_over_gap();

  bool is_pending() const { return pending_.has_value(); }
  /// Whether move() may be called now.
  bool is_due() const;
  /// The time at which a failed move is retried; never() if none waits.
  Instant retry_at() const;
  /// Deletes the records below the pending start. Logs a failure, and schedules a retry.
  Result<> move(Task& task);

  /// See Partition::delete_records().
  Faulty<Offset> delete_records(Task& task, Offset before, Instant deadline);
  /// Makes calls of delete_records() check the log start and the leadership again.
  void wake_waiters() { waiters_.notify_all(); }

 private:
  PartitionCommand target() const;
  Result<> try_move(Task& task);

  PartitionState& p_;
  std::optional<PartitionCommand> requested_;
  std::optional<PartitionCommand> pending_;  ///< Committed, but the log has not moved yet.
  std::optional<Instant> retry_;
  Instant hands_over_from_;
  WaitQueue waiters_;
};

}  // namespace taffrail
