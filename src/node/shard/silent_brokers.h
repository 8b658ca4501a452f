// Tells the leaders of a shard when another broker has been silent for replica.lag.time.max.ms. An
// idle partition has no event of its own that would take that broker out of its in-sync set.
#pragma once

#include "api/context.h"

namespace taffrail {

/// Runs until it is cancelled. It visits the partitions once for each silence, and otherwise only
/// the brokers.
void watch_silent_brokers(Task& task, BrokerContext& shard);

}  // namespace taffrail
