// When an appended batch counts as acknowledged: once it is durable here or committed, as its acks
// ask, and only if its entry is still in the log after the wait (I-D1). With write.caching, copies
// in memory count too; consensus/raft/held.cc has that promise and its argument.
#pragma once

#include <algorithm>
#include <map>

#include "partition/partition.h"

namespace taffrail {

struct PartitionState;

/// Fibers waiting for a number to be reached, the lowest first.
class IndexGate {
 public:
  /// True when `reached` has come to `index`; false if the gate was failed meanwhile. Errors:
  /// kTimedOut, kCancelled.
  Result<bool> wait(Task& task, LogIndex index, Instant deadline);
  void raise(LogIndex reached);
  /// Lowers the gate after a truncation.
  void lower(LogIndex reached) { reached_ = std::min(reached_, reached); }
  LogIndex reached() const { return reached_; }
  /// Every present waiter gets false.
  void fail_all();

 private:
  struct Waiter {
    WaitQueue queue;
    bool done = false;
    bool failed = false;
  };
  using Waiters = std::multimap<LogIndex, Waiter*>;
  Waiters::iterator enter(LogIndex index, Waiter& waiter);

  LogIndex reached_;
  Waiters waiters_;
  Waiters::node_type spare_;  ///< The memory of the last waiter that was woken.
};

class Acknowledger {
 public:
  explicit Acknowledger(const PartitionState& partition) : p_(partition) {}

  /// See Partition::wait_acknowledged(). The caller holds a PartitionState::Use.
  std::optional<Fault> wait(Task& task, const Appended& appended, Acks acks, Instant deadline);
  LogIndex committed() const { return committed_.reached(); }
  /// The last entry that this leadership has acknowledged or delivered from memory.
  LogIndex last_cached() const { return last_cached_; }
  /// The end of the records that this leadership may deliver before their commit. It never falls.
  Offset delivered_end() const { return delivered_end_; }
  /// The last entry that was or will be acknowledged for this replica's copy alone.
  LogIndex last_alone() const { return last_alone_; }

  void on_commit(LogIndex index) { committed_.raise(index); }
  void on_durable(LogIndex index) { durable_.raise(index); }
  void on_truncate(LogIndex from) {
    durable_.lower(from - 1);
    last_alone_ = std::min(last_alone_, from - 1);
  }
  void on_progress() { progress_.notify_all(); }
  /// Wakes the fibers that wait for copies in memory, if their outcome is known.
  void wake_held();
  /// Returns whether delivered_end() has risen.
  [[nodiscard]] bool deliver_held();
  /// Interrupts every present wait.
  void fail_all();
  void end_leadership();

 private:
  std::optional<Fault> wait_for_copies(Task& task, const Appended& appended, Acks acks,
                                       Instant deadline);
  /// True if the batch may be acknowledged because enough replicas hold it, at least in memory.
  /// After false, wait_for_copies() decides.
  bool wait_until_held(Task& task, const Appended& appended, Acks acks, Instant deadline);
  bool is_held(const Appended& appended, Acks acks) const;
  bool is_still_ours(const Appended& appended) const;
  size_t copies_of(LogIndex index) const;

  const PartitionState& p_;
  IndexGate committed_;
  IndexGate durable_;
  IndexGate held_;  ///< Leader, this term: Raft::held() for min.insync.replicas.
  LogIndex last_cached_;
  Offset delivered_end_;
  LogIndex last_alone_;
  WaitQueue progress_;  ///< A replica's durable position moved.
};

}  // namespace taffrail
