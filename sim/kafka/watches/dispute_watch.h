// I-R20: a replica reports two histories only if there are two.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// `cluster` outlives the result.
std::unique_ptr<Activity> make_dispute_watch(SimCluster& cluster);

}  // namespace taffrail::sim
