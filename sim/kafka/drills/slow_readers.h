// A drill in which consumers read steadily over a slow link, and want more than the broker's memory
// for clients. None may be cut off, and another client must not wait for them (I-N8).
#pragma once

#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// `world` must be empty.
std::optional<Violation> run_slow_readers(World& world);

}  // namespace taffrail::sim
