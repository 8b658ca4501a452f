// The two sizes of a drawn scenario. Most bugs need little: one kind of client, and a few faults in
// the right place. So most seeds are small, and a campaign tries many more of those in the same
// time.
#pragma once

#include <cstdint>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// Whether Scenario::from_seed() gives a small scenario.
bool is_small(uint64_t seed);
/// Whether the scenario was drawn by small_scenario().
bool is_small(const Scenario& scenario);

/// States the settings that keep a run short: few waits, and mostly a quick world.
void quicken(Scenario& scenario, Stream& draws);

/// Three seconds of faults, with one kind of client beside a few plain writes.
Scenario small_scenario(uint64_t seed);
/// A theme for one seed in three, and the general profile for the others.
Scenario large_scenario(uint64_t seed);
/// A small scenario of sim/kafka/themes/fragile.h.
Scenario fragile_scenario(uint64_t seed);
/// The seed's small or large scenario, to which the flags of a campaign add their clients.
Scenario ordinary_scenario(uint64_t seed);

}  // namespace taffrail::sim
