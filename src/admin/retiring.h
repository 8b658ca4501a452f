// The message for a broker that cannot be decommissioned.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "client/cluster_admin.h"

namespace taffrail::admin {

inline bool lists(const std::vector<BrokerId>& brokers, BrokerId id) {
  return std::ranges::count(brokers, id) > 0;
}

/// Partitions of which a replica is to leave that broker, and can go nowhere now: no other broker
/// is alive, stays, and has none of their replicas. By name: "orders-1".
std::vector<std::string> without_heir(const std::vector<client::BrokerHealth>& brokers,
                                      const std::vector<client::TopicView>& topics,
                                      BrokerId leaving);
/// Why `leaving` does not get rid of these, and what to do.
std::string nowhere_text(const std::vector<std::string>& stuck, BrokerId leaving);

}  // namespace taffrail::admin
