// Queues in a scenario: writers of jobs, the workers of two share groups, and an administrator who
// changes the configs of one group and redrives its dead letters, resets the other, lets further
// groups come and go, and grows and trims the topic. After the heal calm workers finish every
// record, and the groups that were reset are deleted.
#pragma once

#include <memory>

#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// `cluster` and `applied` outlive the result.
std::unique_ptr<Activity> make_queue_workload(SimCluster& cluster, const AppliedLogs& applied,
                                              QueueOptions options);

}  // namespace taffrail::sim
