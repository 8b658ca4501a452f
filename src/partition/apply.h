// Applies committed entries to a replica's producers, queues, log start and state machine. Each
// entry is applied once and in order (I-R5), which gives the same state on every replica. At an
// unreadable entry the applier waits for the repair.
#pragma once

#include "base/entry.h"
#include "runtime/sync.h"

namespace taffrail {

struct PartitionState;

class Applier {
 public:
  explicit Applier(PartitionState& partition) : p_(partition) {}

  /// The entry at which the state ends (I-S20).
  EntryId last() const { return applied_; }
  /// The offset after last(); a lower bound after a start.
  Offset next_offset() const { return applied_offset_; }
  /// How far the log was committed when the replica started.
  LogIndex replays_to() const { return replays_to_; }
  void set_replays_to(LogIndex index) { replays_to_ = index; }
  /// The state was replaced by one that ends at `entry`.
  void restore(EntryId entry);

  /// Works until it is cancelled. Call wake() whenever there may be more to apply.
  void run(Task& task);
  void wake() { wake_.notify_all(); }
  /// Waits until more entries may have been applied. Errors: kTimedOut, kCancelled.
  Result<> wait(Task& task, Instant deadline) { return moved_.wait(task, deadline); }

 private:
  Result<> apply_through(Task& task, LogIndex end);
  Result<> apply_missed_markers(Task& task);
  /// Returns whether the command concerns only a queue.
  bool apply_command(const Entry& entry);

  PartitionState& p_;
  LogIndex searched_;  ///< No marker up to this entry was missed.
  EntryId applied_;
  Offset applied_offset_;
  LogIndex replays_to_;
  WaitQueue wake_;
  WaitQueue moved_;
};

}  // namespace taffrail
