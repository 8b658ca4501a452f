// A partition and the controller as clients see them: the leaders that have announced themselves,
// if they can be reached through the client's listener.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "api/context.h"
#include "protocol/errors.h"

namespace taffrail::handlers {

struct PartitionView {
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
  BrokerId leader = kNoBroker;
  int32_t epoch = -1;
  std::vector<BrokerId> replicas;
  std::vector<BrokerId> in_sync;
  std::vector<BrokerId> offline;
};

/// `alive`: BrokerContext::alive_brokers().
PartitionView view_partition(BrokerContext& broker, const TopicRecord& topic, size_t partition,
                             const std::vector<BrokerId>& alive, const std::string& listener);

/// Any live broker forwards to the controller; the same one is named each time if it can be.
BrokerId controller_for_clients(BrokerContext& broker, const std::vector<BrokerId>& alive);

}  // namespace taffrail::handlers
