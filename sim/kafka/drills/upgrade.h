// A rolling upgrade. The brokers start with a limit on their format level, and each kUpgrade
// restarts a broker without the limit. Meanwhile an operator keeps asking for the newest level.
//
// The oracle (I-M7) goes by the brokers' limits, and not by the level that they report: while one
// registered broker has the old limit, no broker may use a newer level or store what needs one.
#pragma once

#include <memory>

#include "sim/faults/nemesis.h"
#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// All brokers were started with the limit `old_level`. The references outlive the activity.
std::unique_ptr<Activity> make_upgrade(SimCluster& cluster, Nemesis& nemesis,
                                       const AppliedLogs& applied, int16_t old_level,
                                       Duration length);

}  // namespace taffrail::sim
