// Oracles that look at the transactions inside the brokers.
#pragma once

#include <optional>
#include <vector>

#include "base/violation.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// A transaction that a coordinator or a partition's leader has not ended yet (I-T4).
std::optional<Violation> find_unfinished_transaction(SimCluster& cluster);

/// Each log of __transaction_state holds only legal transitions (I-T11). Its table is what a replay
/// gives, and the same on all replicas that have applied as much (I-S5).
std::vector<Violation> check_transaction_replicas(SimCluster& cluster);

}  // namespace taffrail::sim
