// Clusters whose first nodes are controllers only. Scenario::brokers counts those nodes too.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// Whether the setting "controllers" applies: three brokers remain, and none of an earlier release.
bool may_have_controllers(const Scenario& s);
/// Adds one controller or three to some small clusters. Call it before faults are drawn.
void add_controllers_to_some(Scenario& s, Tape& tape);

}  // namespace taffrail::sim
