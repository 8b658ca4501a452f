// The time line of a run, as people read it: what every machine logged and what happened to the
// world, with groups named by their topics and the violation where it was found.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/units.h"
#include "base/violation.h"

namespace taffrail::sim {

class SimCluster;

/// Which lines are shown. What happens to the world is shown in any case: nodes answer to it.
struct TimeLineFilter {
  std::vector<uint32_t> nodes;  ///< Machines, from 1; empty: all.
  std::string about;            ///< Text that a line has, as "orders-1"; empty: any.
  Instant from{};               ///< Nothing before; world time.
};

/// Asked before the cluster goes: its brokers know the names of topics. One that is gone by then
/// keeps its id.
std::string print_time_line(SimCluster& cluster, const std::optional<Violation>& found,
                            const TimeLineFilter& filter);

}  // namespace taffrail::sim
