// Draws faults that cooperate, and the errands of the operator.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// What `sim run --operator` adds to a scenario that has all its clients: errands, small
/// limits, further checks, and in half of the runs faults that cooperate. One of those opens a
/// window on a broker, another strikes within it, and a third may strike the recovery.
void add_operations(Scenario& scenario);
inline bool has_operations(const Scenario& scenario) { return scenario.stated.contains("states"); }

}  // namespace taffrail::sim
