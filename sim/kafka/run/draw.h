// The first phase of a run: what the scenario leaves open is drawn from its seed.
#pragma once

#include "sim/kafka/cluster.h"
#include "sim/kafka/scenario.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/group_workload.h"
#include "sim/kafka/workloads/txn_workload.h"
#include "sim/kafka/workloads/workload.h"

namespace taffrail::sim {

inline Stream& knob(World& world, Knob which) {
  return world.stream(StreamKind::kKnobs, static_cast<uint32_t>(which));
}

struct DrawnCluster {
  ClusterOptions options;
  GroupProtocol protocol = GroupProtocol::kClassic;
  Duration offsets_retention{};  ///< 0: committed offsets do not expire.
};

Knobs draw_knobs(const Scenario& scenario);
DrawnCluster draw_cluster(World& world, const Scenario& scenario);
WorkloadOptions draw_workload(World& world, const Scenario& scenario);
/// The output topic is replicated as that of `load` is.
TxnWorkloadOptions draw_transactions(World& world, const Scenario& scenario,
                                     const WorkloadOptions& load);
/// The group reads the topic of `workload`, which outlives it.
GroupWorkloadOptions draw_group(World& world, const Scenario& scenario, const DrawnCluster& cluster,
                                const Workload& workload);

}  // namespace taffrail::sim
