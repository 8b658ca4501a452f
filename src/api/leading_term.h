// The term that fences the work which only the leader of the metadata may do.
#pragma once

#include "api/context.h"
#include "consensus/driver/driver.h"

namespace taffrail {

/// Zero unless this node leads group 0.
inline Term leading_term(BrokerContext& broker) {
  const RaftGroup* group = broker.driver() ? broker.driver()->find(kMetadataPartition) : nullptr;
  return group != nullptr && group->role() == Role::kLeader ? group->term() : Term{};
}

}  // namespace taffrail
