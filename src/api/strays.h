// Finds the stray logs that a loss of metadata has left. A new partition or replica would take such
// a log for its own, and replace its entries or mix two histories.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "api/context.h"

namespace taffrail {

/// It takes no question, and answers with the TrashReply that lists all closed logs.
inline constexpr std::string_view kClosedLogsService = "closed-logs";

/// The strays of the brokers that answer. It asks nobody unless metadata was ever lost.
std::set<std::pair<BrokerId, PartitionKey>> find_strays(Task& task, BrokerContext& broker);

/// The message that refuses a new replica in the place of a stray.
std::string stray_refusal_text(BrokerId broker, const PartitionKey& key);

/// For each topic with a stray beyond its last partition, why it cannot get more partitions.
std::map<std::string, std::string> find_lost_partitions(Task& task, BrokerContext& broker);

}  // namespace taffrail
