// Finds the stray logs of partitions whose creation the metadata has lost. A new partition of the
// same number would take such a log for its own, and replace its entries or mix two histories.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "api/context.h"

namespace taffrail {

/// It takes no question, and answers with the TrashReply that lists all closed logs.
inline constexpr std::string_view kClosedLogsService = "closed-logs";

/// For each topic with such a log on a broker that answers, why it cannot get more partitions.
std::map<std::string, std::string> find_lost_partitions(Task& task, BrokerContext& broker);

}  // namespace taffrail
