// A topic whose records expire within a second or two, until an administrator lifts its retention
// or changes its policy (kRetain, kCompact). Every replica is held to
// sim/kafka/checkers/retention_rules.h.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

inline constexpr const char* kFleetingTopic = "fleeting";

struct FleetingOptions {
  int16_t replicas = 3;
  Duration retention{};      ///< The topic's first.
  Duration length{};         ///< How long it is written to.
  bool append_time = false;  ///< Whether the brokers stamp its records.
};

std::unique_ptr<Activity> make_fleeting(SimCluster& cluster, const FleetingOptions& options);

}  // namespace taffrail::sim
