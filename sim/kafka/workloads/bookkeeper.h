// A client that works before and after a loss: it commits and aborts transactions, commits offsets,
// trims its topic and creates others. Each value is unique, so the ledger says exactly which of its
// acknowledgements were lost. All others must hold, also after one more restart of all brokers.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class LossLedger;

inline constexpr const char* kBooksTopic = "books";

/// `ledger` outlives the activity.
std::unique_ptr<Activity> make_bookkeeper(SimCluster& cluster, const LossLedger& ledger,
                                          int16_t replicas, Duration length);

}  // namespace taffrail::sim
