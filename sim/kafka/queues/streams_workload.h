// A streams group in a scenario. Its members send heartbeats by hand, are slow to stop their tasks,
// hang, leave and die. After the heal the group must give each task to exactly one member.
#pragma once

#include <memory>
#include <string>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

struct StreamsWorkloadOptions {
  std::string topic = "orders";  ///< The source of the topology.
  int32_t partitions = 3;
  uint32_t members = 3;
  /// The replicas of a changelog and of a repartition topic; 0: the topology has neither.
  int16_t replicas = 0;
  Duration session_timeout = 2_s;
  Duration length = 10_s;
  bool commits = false;  ///< At the end the members commit offsets, and the group is deleted.
};

std::unique_ptr<Activity> make_streams_workload(SimCluster& cluster,
                                                StreamsWorkloadOptions options);

}  // namespace taffrail::sim
