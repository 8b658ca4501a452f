// Asks brokers for the space on their disks and the sizes of their replicas, and answers that
// question. Any shard may ask.
#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "api/context.h"
#include "controller/balance/usage.h"
#include "net/peer_channel.h"

namespace taffrail {

inline constexpr std::string_view kUsageService = "usage";

/// The entries that this replica knows to be damaged. A damaged compacted file counts whole.
EntryRanges damaged_entries(const Partition& partition);

/// Each broker of the map reports its disks, and its replicas of the partitions that are listed for
/// it. With `all_leaders` it also reports every partition that it leads. A broker that does not
/// answer within two seconds is missing from the result.
Usage survey_usage(Task& task, BrokerContext& broker, PeerChannel& peers,
                   const std::map<BrokerId, std::vector<PartitionKey>>& questions,
                   bool all_leaders = false);

/// Answers kUsageService. Errors: kCorrupt; kTimedOut if a shard or a disk does not respond.
Result<Chain> serve_usage(Task& task, BrokerContext& broker, ByteView question);

}  // namespace taffrail
