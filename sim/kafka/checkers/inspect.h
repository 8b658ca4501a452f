// Runs an oracle that has to wait, because it reads a broker's disk.
#pragma once

#include <functional>
#include <utility>

#include "sim/world/world.h"

namespace taffrail::sim {

/// Runs `oracle` in a fiber on `machine`. If the machine stops, the oracle ends without a verdict.
/// If the oracle hangs, the run fails, and so the fiber never resumes after this call.
inline void inspect_on(World& world, NodeId machine, std::function<void(Task&, Runtime&)> oracle) {
  constexpr Duration kLimit = 3'000_s;  // It outlasts any Wait inside the oracle.
  const uint64_t life = world.incarnation(machine);
  if (world.try_fiber(machine, std::move(oracle), kLimit) || world.failure()) return;
  if (world.up(machine) && world.incarnation(machine) == life)
    world.fail_run(violated("liveness", "an oracle's reads on {} do not end", world.name(machine)));
}

}  // namespace taffrail::sim
