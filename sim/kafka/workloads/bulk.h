// A client that gives a broker which is away much to catch up with (kSwell): it fills the
// partitions of a topic, and makes the metadata, and so its snapshot, large. kBloat does only
// the latter.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

std::unique_ptr<Activity> make_bulk(SimCluster& cluster, int16_t replicas);

}  // namespace taffrail::sim
