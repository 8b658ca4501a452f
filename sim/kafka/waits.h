// Reports what a stuck run is waiting for.
#pragma once

#include <string>
#include <vector>

namespace taffrail::sim {

class SimCluster;
class Workload;

/// A line for each machine that waits, and for each of its replicas that does: "n3: does not
/// serve; it said last, at 8.519 s: ...". What a machine said last is known only where a time line
/// is kept.
std::vector<std::string> what_machines_wait_for(SimCluster& cluster, Workload& workload);

}  // namespace taffrail::sim
