// The time line of a run, as people read it: what every machine logged and what happened to the
// world, with groups named by their topics and the violation where it was found.
#pragma once

#include <optional>
#include <string>

#include "base/units.h"
#include "base/violation.h"
#include "sim/explore/model.h"

namespace taffrail::sim {

class SimCluster;

/// Call while the cluster exists: its brokers know the topic names. Deleted topics are shown by id.
std::string print_time_line(SimCluster& cluster, const std::optional<Violation>& found,
                            const TimeLineFilter& filter);

}  // namespace taffrail::sim
