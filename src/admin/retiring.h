// Drains and decommissions brokers. The cluster carries out both by itself once they are requested
// (controller/configs/setting_keys.h), so they continue after these functions return.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/admin/cluster_admin.h"

namespace taffrail::admin {

/// The partitions that cannot move off a broker.
struct StuckPartitions {
  int64_t count = 0;
  std::vector<std::string> reasons;  ///< Each names a cause and its remedy.
};
/// A partition is stuck if no other broker can take its replica, or if it has no leader. `topics`
/// must have been read before the call. Errors: those of client::Admin.
Result<StuckPartitions> find_stuck_partitions(Task& task, client::Cluster& cluster,
                                              const std::vector<client::BrokerHealth>& brokers,
                                              const std::vector<client::TopicView>& topics,
                                              BrokerId leaving, Instant deadline);

/// Begins to move the broker's leaderships away. Errors here and below: those of client::Admin.
Result<> begin_drain(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline);
/// Returns how many leaderships the broker still has at the deadline. A partition with a single
/// replica does not count.
Result<int64_t> await_drain(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline);

struct Decommission {
  int64_t moving = 0;  ///< Partitions that are still being moved off the broker, and are not stuck.
  StuckPartitions stuck;
  bool has_left = false;  ///< The broker is empty and no longer registered.
};
/// Begins to move the broker's replicas away.
Result<> begin_decommission(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline);
/// Waits until the broker has left or the deadline has passed.
/// `on_progress` gets the number of its remaining replicas: after a second, and then at most every
/// five seconds if the number has changed.
Result<Decommission> await_decommission(Task& task, client::Cluster& cluster, BrokerId id,
                                        Instant deadline,
                                        const std::function<void(int64_t)>& on_progress);

/// Cancels a drain or a decommission.
Result<> cancel_retirement(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline);

}  // namespace taffrail::admin
