// A client that asks what writers, readers and members leave out. It writes batches with unordered
// and wrong times and looks those up, commits offsets with a leader epoch, and abandons joins
// half-way. In a cluster that has settled it times a produce and a long poll.
#pragma once

#include <memory>
#include <string>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

struct ProbeOptions {
  int16_t replicas = 3;
  Duration length{};   ///< How long it asks.
  std::string group;   ///< The group of the run; empty if there is none.
  bool timed = false;  ///< Every broker comes back.
};

std::unique_ptr<Activity> make_probes(SimCluster& cluster, ProbeOptions options);

}  // namespace taffrail::sim
