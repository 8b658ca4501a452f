// Small scenarios that are aimed at the planner: uneven racks, a decommission beside partitions
// without a majority, a cluster that grows from one node, changes of a replication factor, and a
// disk that is replaced during a stuck move.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// For one seed in twenty, writes the cluster, the clients and the faults into the new `scenario`,
/// and returns true.
bool draw_placement(Scenario& scenario, Tape& tape);

}  // namespace taffrail::sim
