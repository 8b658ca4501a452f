// Automatic topic creation. As in Kafka, the response reports the topic as missing and creation
// follows. Otherwise a client that polls for a deletion would never see it.
#pragma once

#include <string>
#include <vector>

#include "api/context.h"
#include "net/server.h"

namespace taffrail::handlers {

/// Creates these topics in a fiber of this shard. Passes over those that are being created already,
/// and what is past a bound: clients ask again. Does not wait. The partitions count against the
/// quota of `client`.
void create_on_first_use(BrokerContext& broker, const ConnectionInfo& client,
                         const std::vector<std::string>& names);

}  // namespace taffrail::handlers
