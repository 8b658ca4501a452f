// A replica whose broker is down is not called in sync by a leader that can know better: by one
// that has never heard from it, or by one whose connections to it have ended.
#pragma once

#include <memory>
#include <vector>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// `faults` are those of the run. They tell whether the end of a connection is sure to be noticed.
std::unique_ptr<Activity> make_absence_watch(SimCluster& cluster, const std::vector<Fault>& faults);

}  // namespace taffrail::sim
