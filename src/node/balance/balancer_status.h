// The balancer's plan and progress, as clients are told. Pure.
#pragma once

#include <vector>

#include "controller/balance/balance_plan.h"
#include "controller/balance/balancing.h"
#include "protocol/messages/list_partition_reassignments.h"

namespace taffrail {

/// "orders-1".
std::string partition_name_in(const ClusterImage& image, const PartitionKey& key);

/// Fills in the counts, the brokers and the moves. `usage` supplies the progress of `running`.
protocol::BalancingStatus describe_plan(const ClusterImage& image, const BalancePlan& plan,
                                        const std::vector<RunningMove>& running,
                                        const Usage& usage);

}  // namespace taffrail
