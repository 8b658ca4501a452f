// The background work that tokens need: the issuer's keys are fetched for OAUTHBEARER, and expired
// delegation tokens are removed.
#pragma once

#include "api/context.h"

namespace taffrail {

/// Starts fibers on shard 0, and only those that the node's settings call for.
void start_token_upkeep(BrokerContext& broker);

}  // namespace taffrail
