// What a broker reports to `taffrail cluster health` about its certificates, links and access
// rules.
#pragma once

#include <vector>

#include "api/context.h"
#include "protocol/messages/describe_log_dirs.h"

namespace taffrail {

/// For shard 0. Only a node with security settings can have a notice that is a problem.
std::vector<protocol::DescribeLogDirsResponse::Notice> security_notices(BrokerContext& broker);

}  // namespace taffrail
