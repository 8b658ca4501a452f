// Where the replicas and leaders of all partitions are, and waiting for that to change.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "client/metadata.h"

namespace taffrail::admin {

inline bool lists(const std::vector<BrokerId>& brokers, BrokerId id) {
  return std::ranges::count(brokers, id) > 0;
}

/// The pause between two queries of a cluster that is carrying out a change.
inline constexpr Duration kProgressPause = 100_ms;

/// A client that has run for some time remembers a leader that has since gone down. A broker that
/// knows no leader names the first replica, without an epoch.
bool has_live_leader(const client::PartitionView& p);

struct Placed {
  client::TopicPartition at;
  std::vector<BrokerId> replicas;
  BrokerId leader = kNoBroker;
  bool is_leader_live = false;
};

/// Includes internal topics. Errors: as Cluster::list_topics.
Result<std::vector<Placed>> all_partitions(Task& task, client::Cluster& cluster, Instant deadline);

/// Waits until no partition is `pending`, and returns how many still are at the deadline. Errors:
/// as Cluster::list_topics.
Result<int64_t> wait_for_partitions(Task& task, client::Cluster& cluster, Instant deadline,
                                    const std::function<bool(const Placed&)>& pending);

}  // namespace taffrail::admin
