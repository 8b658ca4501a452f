// A client that causes large transfers between brokers (kFlood, kBigBatch), and the oracles for
// such transfers. They measure what Raft sends and what arrives, and trust no counter of a link.
//
// - A broker that catches up is sent only a few MiB ahead of what has reached it. Heartbeats and
//   new entries wait behind those bytes.
// - A broker that starts over a slow link serves within the time that its metadata needs there.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/scenario.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// Adds itself to SimCluster::on_sent while it lives. `scenario` outlives it.
std::unique_ptr<Activity> make_transfers(SimCluster& cluster, const Scenario& scenario);

}  // namespace taffrail::sim
