// Small scenarios that try one promise of the manual where random faults seldom reach it.
#pragma once

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// Turns one small scenario in 12 into such a script, and returns whether it did.
bool draw_promise(Scenario& scenario, Tape& tape);

/// Whether all faults are moves, transfers of leadership and clean stops.
bool has_only_planned_changes(const Scenario& scenario);

}  // namespace taffrail::sim
