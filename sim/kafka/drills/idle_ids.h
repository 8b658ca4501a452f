// A transactional id that is used now and then. No run is as long as its expiration, so it has to
// keep its producer id, whatever a single clock says.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// It is used until the world's time is `length`.
std::unique_ptr<Activity> make_idle_ids(SimCluster& cluster, Duration length);

}  // namespace taffrail::sim
