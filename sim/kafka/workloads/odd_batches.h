// A client whose batches meet refusals. As one new producer after another it sends several batches
// at a time, of which the first is often refused for a passing reason. As librdkafka does, it takes
// the acknowledgement of a batch for that of all before it. It also sends compressed batches whose
// records have wrong offsets, which no broker may take.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// It works until the world's time is `length`. With `large`, the healed cluster has to take a
/// batch of about 140 KiB.
std::unique_ptr<Activity> make_odd_batches(SimCluster& cluster, int16_t replicas, Duration length,
                                           bool large);

}  // namespace taffrail::sim
