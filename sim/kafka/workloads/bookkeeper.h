// A client that works before and after a loss: it commits and aborts transactions, commits offsets,
// trims its topic and creates others. The audit judges its requests.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class LossJudge;

inline constexpr const char* kBooksTopic = "books";

/// `losses` outlives the activity.
std::unique_ptr<Activity> make_bookkeeper(SimCluster& cluster, const LossJudge& losses,
                                          int16_t replicas, Duration length);

}  // namespace taffrail::sim
