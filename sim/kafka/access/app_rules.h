// The rules that give the ordinary clients of a run their rights.
#pragma once

#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// Starts a client that creates the rules of kAppUser. It tries until `limit`.
void ask_for_app_rules(SimCluster& cluster, Instant limit);
/// Whether all brokers serve, and have rules on each of their shards.
bool all_shards_have_rules(SimCluster& cluster);

}  // namespace taffrail::sim
