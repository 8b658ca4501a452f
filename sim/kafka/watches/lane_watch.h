// The oracles of lanes, for runs that break them. Raft's messages arrive in order, whether they
// take a lane or the link (I-N6), and the lanes of a healed cluster come up again (I-N7).
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/scenario.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// In other runs it only counts the lanes. It adds itself to SimCluster::on_sent.
std::unique_ptr<Activity> make_lane_watch(SimCluster& cluster, const Scenario& scenario);

}  // namespace taffrail::sim
