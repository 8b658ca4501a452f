// The first phase of a run: a scenario and its settings give the options of the world, the cluster
// and the clients.
#pragma once

#include "sim/kafka/cluster.h"
#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/scenario.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/themes/security.h"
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

Knobs draw_knobs(const Scenario& scenario, const RunSettings& set);
/// The longest time that a frame needs between two brokers. Heartbeats wait for a frame that is too
/// small to be sent in pieces, so a follower elects another leader if this exceeds its timeout.
Duration time_on_link(const Knobs& knobs, ByteCount size);
SecurityOptions draw_security(const Scenario& scenario, const RunSettings& set);
DrawnCluster draw_cluster(const Scenario& scenario, const RunSettings& set);
WorkloadOptions draw_workload(const Scenario& scenario, const RunSettings& set);
/// The output topic is replicated as that of `load` is.
TxnWorkloadOptions draw_transactions(const Scenario& scenario, const RunSettings& set,
                                     const WorkloadOptions& load);
/// The group reads the topic of `workload`, which outlives it.
GroupWorkloadOptions draw_group(const Scenario& scenario, const RunSettings& set,
                                const DrawnCluster& cluster, const Workload& workload);
QueueOptions draw_queues(const Scenario& scenario, const RunSettings& set);
/// Sets the limits and timers of share groups and streams groups, once those of Raft are set.
void configure_queues(const Scenario& scenario, const RunSettings& set, NodeConfig& config);

}  // namespace taffrail::sim
