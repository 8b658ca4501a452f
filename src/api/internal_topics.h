// The brokers' own topics are created when the first group or transaction needs them.
#pragma once

#include "api/context.h"
#include "base/internal_topics.h"

namespace taffrail {

/// Creates kOffsetsTopic or kTransactionsTopic if it is missing. That may fail, and then the client
/// asks again.
void ensure_internal_topic(Task& task, BrokerContext& broker, std::string_view name,
                           Instant deadline);

}  // namespace taffrail
