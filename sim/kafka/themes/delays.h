// Draws the faults that fall between two steps of a procedure. Every kind of run gets them here.
#pragma once

#include <string_view>
#include <vector>

#include "sim/kafka/run/settings.h"

namespace taffrail::sim {

/// A length just below or above a commit, a heartbeat, an election or the lag of a replica.
Duration near_a_timeout(const RunSettings& set, Stream& draws);

/// Adds stutter, and holds of fibers at drawn waits, from `from` on. Further faults wait for notes
/// whose names begin with one of `parts`.
void add_delays(Scenario& scenario, Instant from, const std::vector<std::string_view>& parts = {});

}  // namespace taffrail::sim
