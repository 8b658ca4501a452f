// Draws faults that cooperate, and the errands of the operator.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// Adds small limits and further checks, and to some scenarios faults that cooperate. One of those
/// opens a window on a broker, another strikes within it, and a third may strike the recovery.
void add_cooperation(Scenario& scenario);

/// One default seed in so many gets an operator.
inline constexpr uint32_t kSeedsPerOperator = 4;
/// Adds errands to a scenario that has all its clients, unless it follows a script.
void add_operations(Scenario& scenario);

/// All brokers will return, and no other operator retires one.
bool may_reshape(const Scenario& scenario);
/// The oracles of the scenario can judge a restore of the whole cluster.
bool may_restore(const Scenario& scenario);
/// The part of the fault `administer` that has no effect, as a sentence; empty if there is none.
std::string why_errand_is_limited(const Fault& fault, const Scenario& scenario);

}  // namespace taffrail::sim
