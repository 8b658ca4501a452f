// A transaction and a move that can never end, because the only replica of their partition is on a
// broker that goes for good. The other oracles require that everything else still ends.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/scenario.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// The topic and the transactional id. It sorts first, so that a loop meets it before the others.
inline constexpr const char* kStuckName = "0-stuck";

/// A broker that loses its power for good at the heal, if there is one.
std::optional<uint32_t> broker_that_goes(const Scenario& scenario);
std::unique_ptr<Activity> make_stuck(SimCluster& cluster, const Scenario& scenario);

}  // namespace taffrail::sim
