// A broker that lacks an answer takes a cautious path, and notes it as `fallback.*`. A careless
// version of that path does harm only if a second fault strikes meanwhile, so seeds draw both.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// In some runs, adds a cause of one such path, from `from` on. When a broker takes the path,
/// further faults prolong the cause, and add what the skipped check guards against.
void add_fallback(Scenario& scenario, Instant from);

}  // namespace taffrail::sim
