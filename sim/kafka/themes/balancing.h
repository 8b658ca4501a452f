// Scenarios in which the balancer runs. They draw from streams of their own, so a seed that does
// not balance has the scenario that it always had.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// The operator of such a run has no login, and needs all brokers to come back.
bool may_balance(const Scenario& scenario);
bool balances(const Scenario& scenario);

/// Gives some small scenarios a broker beyond the seeds, and the time to balance. Call it before
/// their faults are drawn.
void grow_some_clusters(Scenario& scenario, Tape& tape);
/// Lets that broker join late, turns the balancer on in some large scenarios, and adds the faults
/// that are aimed at it.
void add_balancing(Scenario& scenario, Tape& tape);

}  // namespace taffrail::sim
