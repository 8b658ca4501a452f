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

/// Selects the lines to show. World events are always shown, because nodes react to them.
struct TimeLineFilter {
  std::vector<uint32_t> nodes;  ///< Machines, from 1; empty: all.
  std::string about;            ///< Text that a line has, as "orders-1"; empty: any.
  Instant from{};               ///< Nothing before; world time.
};

/// Call while the cluster exists: its brokers know the topic names. Deleted topics are shown by id.
std::string print_time_line(SimCluster& cluster, const std::optional<Violation>& found,
                            const TimeLineFilter& filter);

}  // namespace taffrail::sim
