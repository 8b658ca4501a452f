// A machine that opens more connections than the operator allows it, and the checks of a broker's
// counts of connections.
#pragma once

#include "base/violation.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

inline constexpr const char* kCrowdHost = "192.0.2.1";
inline constexpr const char* kCrowdConfig = "max.connections.per.ip.overrides";
inline constexpr int kCrowdLimit = 2;

/// Runs on the machine kCrowdHost. Returns how many of its connections the broker has served at one
/// time, or 0 if the limit was not in force throughout.
int crowd_broker(Task& task, Runtime& runtime, SimCluster& cluster, uint32_t broker,
                 const client::ConnectionOptions& options);

/// Runs the world until each serving broker has counted as many connections as it has.
std::optional<Violation> await_connection_counts(SimCluster& cluster);

}  // namespace taffrail::sim
