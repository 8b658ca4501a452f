// A topic that takes its retention and its cleanup policy from the brokers, and an operator who
// changes those in the cluster and in the brokers' files (changes_inherited()). The brokers begin
// as a release before 0.3, and the first restart with another file upgrades them.
//
// The retention in force is derived from the manual's rule and from the operator's own steps. Every
// replica is held to it by sim/kafka/checkers/retention_rules.h.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

inline constexpr const char* kInheritorTopic = "inheritor";

std::unique_ptr<Activity> make_inheritor(SimCluster& cluster, int16_t replicas, Duration length);

}  // namespace taffrail::sim
