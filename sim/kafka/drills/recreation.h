// A topic that is deleted and created again under its name (kRecreate), while groups commit and
// fetch offsets for it with requests of all versions. sim/kafka/checkers/recreation_rules.h judges.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// The groups work until the world's time is `length`.
std::unique_ptr<Activity> make_recreation(SimCluster& cluster, int16_t replicas, Duration length);

}  // namespace taffrail::sim
