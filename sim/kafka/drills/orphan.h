// A producer that leaves a transaction open, and an administrator who then deletes the topic of the
// transactions (kOrphan). No coordinator ends that transaction, and yet readers of committed
// records have to get past it.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// The run must have no other transactional ids, because they are deleted too.
std::unique_ptr<Activity> make_orphan(SimCluster& cluster, int16_t replicas);

}  // namespace taffrail::sim
