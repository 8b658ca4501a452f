// A client that writes numbered records to one partition before and after a loss, and uses it as a
// compacted table or as a queue.
//
// In the table, each key must end with its newest acknowledged value, unless that value or a later
// one was lost. In the queue, each acknowledged job that was not lost must be delivered, and a
// finished job must not return unless something was lost afterwards. The clerk resets a lost queue
// as the manual says, and a queue may count as lost only if the ledger has missed something.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class LossLedger;

enum class ClerkWork : uint8_t { kNone, kTable, kQueue };

/// `ledger` outlives the activity, and `work` is not kNone.
std::unique_ptr<Activity> make_clerk(SimCluster& cluster, const LossLedger& ledger, ClerkWork work,
                                     int16_t replicas, Duration length);

}  // namespace taffrail::sim
