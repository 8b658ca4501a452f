#include "admin/placement.h"

#include <algorithm>

namespace taffrail::admin {

bool has_live_leader(const client::PartitionView& p) {
  return p.leader != kNoBroker && p.leader_epoch >= 0 && !lists(p.offline, p.leader);
}

Result<std::vector<Placed>> all_partitions(Task& task, client::Cluster& cluster, Instant deadline) {
  std::vector<Placed> all;
  for (const client::TopicView& topic : TRY(cluster.list_topics(task, deadline)))
    for (const auto& p : topic.partitions)
      all.push_back({{topic.name, p.index}, p.replicas, p.leader, has_live_leader(p)});
  return all;
}

Result<int64_t> wait_for_partitions(Task& task, client::Cluster& cluster, Instant deadline,
                                    const std::function<bool(const Placed&)>& pending) {
  for (;;) {
    const std::vector<Placed> all = TRY(all_partitions(task, cluster, deadline));
    const int64_t count = std::ranges::count_if(all, pending);
    if (count == 0 || cluster.runtime().now() + kProgressPause >= deadline) return count;
    TRY(cluster.runtime().sleep_for(task, kProgressPause));
  }
}

}  // namespace taffrail::admin
