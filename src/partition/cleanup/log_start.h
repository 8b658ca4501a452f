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

  /// The first offset that readers may see. The log itself may still begin earlier.
  Offset visible() const;
  /// The furthest start that was applied, whether or not the log has moved. Snapshots store it.
  PartitionCommand requested() const { return requested_.value_or(PartitionCommand{}); }
  /// Applies a committed kSetLogStart.
  void apply(PartitionCommand command);
  /// Takes the start from a snapshot.
  void restore(const PartitionCommand& requested);
  /// Schedules a move if the log begins before the requested start.
  void resume();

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
  Result<> try_move(Task& task);

  PartitionState& p_;
  std::optional<PartitionCommand> requested_;
  std::optional<PartitionCommand> pending_;  ///< Committed, but the log has not moved yet.
  std::optional<Instant> retry_;
  WaitQueue waiters_;
};

}  // namespace taffrail
