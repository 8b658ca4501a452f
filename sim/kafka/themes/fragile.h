// Small scenarios in which no majority makes up for a mistake: clusters of one and two brokers,
// damage to all replicas of a log, and brokers whose files disagree about deletion.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// Whether Scenario::from_seed() gives a fragile scenario. One small seed in ten does.
bool is_fragile(uint64_t seed);
bool is_fragile(const Scenario& scenario);
bool has_bookkeeper(const Scenario& scenario);

/// Draws the cluster, the clients and the faults of a scenario that has none yet.
void draw_fragile(Scenario& scenario, Tape& tape);

}  // namespace taffrail::sim
