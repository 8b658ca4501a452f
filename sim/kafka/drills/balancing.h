// The operator of a run in which the balancer is on, and the topics that give it work: one that it
// may move, and one that was assigned manually. The activity carries out kStopBalancer, kThrottle
// and kCrowdDisk, and judges the balancer (sim/kafka/watches/balance_watch.h). After the heal it
// demands that balancing ends in an even cluster, and then stops the balancer.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/scenario.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// `scenario` outlives it.
std::unique_ptr<Activity> make_balancing(SimCluster& cluster, const Scenario& scenario);

}  // namespace taffrail::sim
