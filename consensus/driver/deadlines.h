// One timer for the election and retry deadlines of all groups.
#pragma once

#include <set>

#include "consensus/driver/group.h"

namespace taffrail {

class RaftDeadlines {
 public:
  explicit RaftDeadlines(DriverState& driver) : driver_(driver) {}

  /// Call after any input to Raft that may have brought its next deadline forward.
  void update(RaftGroupState& g);
  void remove(const RaftGroupState& g) { deadlines_.erase({g.deadline, g.key}); }
  /// The fiber that ticks each group at its deadline.
  void run(Task& task);

 private:
  DriverState& driver_;
  std::set<std::pair<Instant, PartitionKey>> deadlines_;
  WaitQueue moved_;
};

}  // namespace taffrail
