// Draws write.caching, and the kills and power cuts between an acknowledgement from memory and the
// syncs of the replicas.
#pragma once

#include <cstdint>
#include <string_view>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// The values of the setting topic.write_caching.
enum class CachingUse : uint8_t { kOff, kOn, kSwitched };

bool has_caching(const Scenario& scenario);
/// Whether only a run with write.caching can make the note.
bool is_step_of_caching(std::string_view note);

/// Has no effect on a scenario that has it already.
void add_caching(Scenario& scenario);
/// Gives it to about one scenario in five.
void add_caching_to_some(Scenario& scenario);
/// Gives it to half of the scenarios with two sites in which no broker can crash, because their
/// oracles excuse no lost record. `is_gentle` says that of the model's own faults.
void add_caching_to_sites(Scenario& scenario, Stream& draws, bool (*is_gentle)(const Fault&));

}  // namespace taffrail::sim
