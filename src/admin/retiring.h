// Drains and decommissions brokers. The cluster carries out both by itself once they are requested
// (controller/setting_keys.h), so they continue after these functions return.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "client/cluster_admin.h"

namespace taffrail::admin {

inline bool lists(const std::vector<BrokerId>& brokers, BrokerId id) {
  return std::ranges::count(brokers, id) > 0;
}

/// The partitions ("orders-1") whose replica on `leaving` cannot move, because every other broker
/// is down, is retiring, or already has a replica.
std::vector<std::string> without_heir(const std::vector<client::BrokerHealth>& brokers,
                                      const std::vector<client::TopicView>& topics,
                                      BrokerId leaving);
/// Explains why these partitions cannot move, and what to do.
std::string nowhere_text(const std::vector<std::string>& stuck, BrokerId leaving);

/// Moves the broker's leaderships away, and returns how many it still has at the deadline. A
/// partition with a single replica does not count. Errors of all three: those of client::Admin.
Result<int64_t> drain(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline);

struct Decommission {
  int64_t moving = 0;              ///< Partitions that are still being moved off the broker.
  std::vector<std::string> stuck;  ///< See without_heir().
  bool has_left = false;           ///< The broker is empty and no longer registered.
};
/// Moves the broker's replicas away, and waits until it has left or the deadline has passed.
Result<Decommission> decommission(Task& task, client::Cluster& cluster, BrokerId id,
                                  Instant deadline);

/// Cancels a drain or a decommission.
Result<> cancel_retirement(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline);

}  // namespace taffrail::admin
