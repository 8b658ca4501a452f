// Carries out the faults of kind kRuin, which damage replicas whether or not others are left.
#pragma once

#include "sim/faults/nemesis.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

class LossJudge;

/// Cuts the power of the fault's brokers, and damages the same part of the log on each. If the log
/// has no such part, an entry in the write-ahead log is damaged.
void ruin(SimCluster& cluster, Nemesis& nemesis, LossJudge& losses, const Fault& fault,
          const PartitionKey& key);

}  // namespace taffrail::sim
