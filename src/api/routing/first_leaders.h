// In Kafka a new topic has leaders at once, and some clients give up or back off for seconds if it
// has none. Here leaders are elected, so topic creation waits briefly for them.
#pragma once

#include <span>
#include <string>

#include "api/context.h"

namespace taffrail::handlers {

/// Waits up to `at_most` until this broker knows a leader for every partition of these topics.
void await_first_leaders(Task& task, BrokerContext& broker, std::span<const std::string> topics,
                         Duration at_most);

}  // namespace taffrail::handlers
