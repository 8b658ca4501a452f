// A decommission goes on while it can: a replica on a leaving broker begins to move if a broker
// that serves could take it, its partition has a leader, and no other is being copied off the
// leaving brokers. Moves and partitions that are stuck must not hold it up.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/kafka/cluster.h"

namespace taffrail::sim {

class RetirementWatch {
 public:
  explicit RetirementWatch(SimCluster& cluster) : cluster_(cluster) {}

  /// Call many times, and only in runs whose links and disks work.
  std::optional<Violation> check_now();

 private:
  /// The name of a partition that could begin to move; empty if there is none.
  std::string find_waiting(const ClusterImage& image) const;

  SimCluster& cluster_;
  /// What has not changed since `since_`.
  std::string waiting_;
  std::vector<bool> serving_;
  Instant since_;
};

}  // namespace taffrail::sim
