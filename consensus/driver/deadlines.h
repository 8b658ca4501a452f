// One timer for the election and retry deadlines of all groups.
#pragma once

#include <functional>
#include <queue>
#include <vector>

#include "consensus/driver/group.h"

namespace taffrail {

class RaftDeadlines {
 public:
  explicit RaftDeadlines(DriverState& driver) : driver_(driver) {}

  /// Call after any input to Raft that may have brought its next deadline forward.
  void update(RaftGroupState& g);
  /// The fiber that ticks each group at its deadline.
  void run(Task& task);

 private:
  using Deadline = std::pair<Instant, PartitionKey>;
  Instant first() const { return deadlines_.empty() ? Instant::never() : deadlines_.top().first; }

  DriverState& driver_;
  /// An entry is obsolete unless its time equals RaftGroupState::deadline.
  std::priority_queue<Deadline, std::vector<Deadline>, std::greater<>> deadlines_;
  WaitQueue moved_;
};

}  // namespace taffrail
