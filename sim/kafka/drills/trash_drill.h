// The life of a topic in the trash, in a small cluster of its own: its replicas move and return,
// it is deleted and harmed, an operator undeletes it, and its logs leave by one of the exits.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/violation.h"
#include "sim/world/world.h"

namespace taffrail::sim {

/// Runs in `world`, which must be empty, and adds its counters to `reached`.
std::optional<Violation> run_trash_drill(World& world, std::map<std::string, uint64_t>& reached);

}  // namespace taffrail::sim
