// Reads all of a replica's segments and its snapshot once in each round, to find damage before a
// consumer does. The reads are spread evenly over PartitionOptions::scrub_round.
#pragma once

#include "base/ids.h"
#include "base/units.h"
#include "runtime/scheduler.h"

namespace taffrail {

struct PartitionState;

class Scrubber {
 public:
  explicit Scrubber(PartitionState& partition) : p_(partition) {}

  /// Reads the pieces that have become due since the last call.
  void scrub_due(Task& task);
  /// When the next piece is due, once scrub_due() has been called.
  Instant due_at() const { return due_at_; }

 private:
  void scrub_snapshot(Task& task);

  PartitionState& p_;
  LogIndex next_;
  Instant due_at_ = Instant::never();  ///< never() before the first call.
  Instant round_ends_;
};

}  // namespace taffrail
