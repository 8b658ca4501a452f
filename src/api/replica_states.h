// What a broker reports of its replicas, so that `cluster health` can tell which ones are ready.
#pragma once

#include <vector>

#include "api/context.h"
#include "protocol/messages/describe_log_dirs.h"

namespace taffrail::handlers {

/// The state of every replica that has joined its group, group 0 included. Asks each shard.
/// Errors: kTimedOut, kCancelled.
Result<std::vector<protocol::DescribeLogDirsResponse::Replica>> replica_states(
    Task& task, BrokerContext& broker);

}  // namespace taffrail::handlers
