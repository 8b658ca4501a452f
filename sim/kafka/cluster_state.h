// The state of a simulated cluster at one moment, for `sim replay --state-at`.
#pragma once

#include <string>

namespace taffrail::sim {

class SimCluster;

/// Each replica with its producers, and the groups and transactions of the coordinators that lead.
/// It changes nothing.
std::string print_state(SimCluster& cluster);

}  // namespace taffrail::sim
