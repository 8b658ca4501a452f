// While the metadata loses nothing, a record names every log that a broker no longer needs, so no
// log becomes a stray (I-M20). The loss ledger checks the converse, that strays are kept.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

std::unique_ptr<Activity> make_trash_watch(SimCluster& cluster);

}  // namespace taffrail::sim
