// A client that writes numbered records to one partition before and after a loss, and uses it as a
// compacted table or as a queue.
//
// The audit judges the table. In the queue, each job of the partition's history must be delivered,
// and a finished job must not return unless something was lost afterwards. The clerk resets a lost
// queue as the manual says, and a queue may count as lost only after a loss in its partition or its
// coordinator.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class Audit;
class LossJudge;

enum class ClerkWork : uint8_t { kNone, kTable, kQueue };

/// `losses` and `audit` outlive the activity, and `work` is not kNone.
std::unique_ptr<Activity> make_clerk(SimCluster& cluster, const LossJudge& losses, Audit& audit,
                                     ClerkWork work, int16_t replicas, Duration length);

}  // namespace taffrail::sim
