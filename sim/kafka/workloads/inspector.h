// An operator who asks what `cluster health` and `cluster safe-to-restart` would say (kInspect),
// and the troubles that only those answers can reveal (kConfuse, kForeign). The answers are judged
// by the replicas' logs and by what the simulator has done, not by what the brokers report.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/scenario.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

std::unique_ptr<Activity> make_inspector(SimCluster& cluster, const Scenario& scenario);

}  // namespace taffrail::sim
