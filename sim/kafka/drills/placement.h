// Judges the planner in every run. A healed cluster must give each topic its number of replicas
// (I-M11), and spread the voters of group 0 over the racks (I-M12). These settings add more:
//
//     placement.pairs          a topic with two replicas and so many partitions
//     placement.factors        an operator keeps changing the replication factor of `topic`
//     placement.prompt_votes   a new disk that has caught up must vote within three seconds (I-M13)
#pragma once

#include <memory>
#include <string>

#include "sim/kafka/cluster.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

std::unique_ptr<Activity> make_placement(SimCluster& cluster, const RunSettings& settings,
                                         std::string topic, Duration length);

}  // namespace taffrail::sim
