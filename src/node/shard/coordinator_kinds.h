// The table of the kinds of coordinator (coordinator/kinds.h).
#pragma once

#include <vector>

#include "coordinator/kinds.h"
#include "group/share/queue_orders.h"
#include "group/topics.h"
#include "settings/node_config.h"
#include "txn/service.h"

namespace taffrail {

/// The parts of a shard that coordinators may use. All outlive the shard's coordinators.
struct CoordinatorNeeds {
  Runtime& runtime;
  const NodeConfig& config;
  const group::Topics& topics;
  txn::Links& links;
  group::QueueLinks& queues;
};

/// The kinds, in the order in which a shard stops them.
std::vector<coordinator::Kind> coordinator_kinds(const CoordinatorNeeds& shard);

}  // namespace taffrail
