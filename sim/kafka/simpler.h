// The simplifications that the shrinker tries on a scenario, beside removing its faults.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// Applies the simplification of that number. False if the number is past the last one.
bool simplify(Scenario& scenario, size_t number);

}  // namespace taffrail::sim
