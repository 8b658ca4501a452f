// Writes one log to the write-ahead log and to the journal of promises. Every frame of the log is
// queued here, so last_sequence() covers all changes so far. No state or promise follows the frame
// that deletes the log. Only copy_forward() waits.
#pragma once

#include "storage/log/tail.h"

namespace taffrail {

class LogFrames {
 public:
  LogFrames(const LogHome& home, const LogOutline& outline, const SegmentSet& segments,
            const LogPromise& promise, const SnapshotFile& snapshot)
      : home_(home),
        outline_(outline),
        segments_(segments),
        promise_(promise),
        snapshot_(snapshot) {}

  /// The log's state without its entries, as in a state frame. `reset` voids entries before that
  /// frame.
  LogState state(bool reset) const;
  WalSequence last_sequence() const { return last_sequence_; }
  /// How far segments are synced, as the newest state frame says.
  EntryId stated() const { return stated_; }
  /// The newest frames that hold the hard state: its own, and the log's state.
  std::pair<WalPosition, WalPosition> hard_state_at() const { return {hard_at_, state_at_}; }
  bool promise_is_durable() const {
    return !removed_ && store_.wal().durable() >= promise_sequence_;
  }

  /// Fills in the log's key and slot.
  WalSequence queue(WalFrame frame);
  WalSequence queue_state(bool reset = false);
  /// Queues a state frame if segments were synced since the last one.
  void queue_state_if_synced();
  void queue_hard_state();
  void queue_caching_flag() { promise_sequence_ = queue_state(); }
  /// Call right after queuing the frame that changes the promise.
  void record_promise();
  /// Queues the frame and the promise that create this log, which is empty.
  void queue_creation();
  /// Queues the frame and the promise that delete this log. Remove its files once the returned
  /// sequence is durable.
  WalSequence queue_deletion();
  /// Queues the log's state and all entries that are not in segments.
  void queue_rewrite(const LogTail& tail);
  /// Queues copies of the live frames before `end`, and adds their cost to `copied_bytes`.
  Result<> copy_forward(Task& task, LogTail& tail, WalPosition end, ByteCount& copied_bytes);
  void on_placed(const WalFrame& frame, WalPosition at);

 private:
  WalFrame frame_again(const LogTail& tail, const TailEntry& entry, Slice payload) const;

  const LogHome& home_;
  Store& store_ = home_.store();
  const LogOutline& outline_;
  const SegmentSet& segments_;
  const LogPromise& promise_;
  const SnapshotFile& snapshot_;
  WalSequence last_sequence_;
  WalSequence born_;              ///< The frame that made it; 0 if that was before this start.
  WalSequence promise_sequence_;  ///< The last change of the promise or of the caching flag.
  WalSequence hard_sequence_;     ///< The newest frame of the hard state.
  WalPosition hard_at_;
  WalPosition state_at_;
  EntryId stated_;
  bool removed_ = false;  ///< The frame that deletes it is queued.
};

}  // namespace taffrail
