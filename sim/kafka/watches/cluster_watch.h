// What has to hold between the brokers, whatever their logs contain: they form one cluster, their
// links are not overrun, and a replica that is called in sync after a restart has caught up.
#pragma once

#include <map>
#include <optional>

#include "sim/kafka/cluster.h"

namespace taffrail::sim {

class ClusterWatch {
 public:
  /// Takes World::on_warning.
  explicit ClusterWatch(SimCluster& cluster);
  ~ClusterWatch();

  /// Cheap checks, for many moments of a run. The first violation.
  std::optional<Violation> check_now();

 private:
  struct Start {
    uint64_t incarnation = 0;
    Instant seen;
    std::map<PartitionKey, LogIndex> committed;  ///< What the others had committed before it.
    std::map<PartitionKey, Instant> wrong_since;
  };
  std::optional<Violation> check_one_cluster(uint32_t broker);
  std::optional<Violation> check_in_sync(uint32_t broker, Start& start);
  bool is_wrongly_in_sync(uint32_t broker, const Start& start, const PartitionKey& key) const;

  SimCluster& cluster_;
  ClusterId id_;
  std::map<uint32_t, Start> starts_;
  std::map<PartitionKey, LogIndex> committed_;  ///< As of the last look.
  std::optional<Violation> overrun_;
};

}  // namespace taffrail::sim
