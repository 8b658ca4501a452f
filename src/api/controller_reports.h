// Clients cannot reach a node that is a controller only. A broker therefore asks it for its state,
// and passes the report on in DescribeCluster, for `cluster health` and `safe-to-restart`.
#pragma once

#include <string_view>
#include <vector>

#include "api/context.h"
#include "protocol/messages/describe_cluster.h"

namespace taffrail {

inline constexpr std::string_view kControllerReportService = "controller-report";

/// The registered nodes that this node has heard lately, itself included.
std::vector<BrokerId> nodes_heard_by(BrokerContext& first_shard);

/// A controller's answer to kControllerReportService.
Result<Chain> controller_report(BrokerContext& first_shard);

/// All registered controllers, with the reports of those in `asked` that answer within a moment.
std::vector<protocol::DescribeClusterResponse::Controller> describe_controllers(
    Task& task, BrokerContext& broker, const std::vector<BrokerId>& asked);

}  // namespace taffrail
