#include "admin/retiring.h"

#include <fmt/core.h>

#include "admin/placement.h"
#include "admin/words.h"

namespace taffrail::admin {

using client::BrokerHealth;
using client::PartitionView;

namespace {

Result<> set_retirement(Task& task, client::Cluster& cluster, BrokerId id,
                        std::optional<std::string> value, Instant deadline) {
  return client::ClusterAdmin(cluster).alter_configs(task, id, {{"taffrail.retire", value}},
                                                     deadline);
}

/// Returns whether the broker, which must be empty, was unregistered before the deadline.
Result<bool> await_departure(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline) {
  client::ClusterAdmin admin(cluster);
  for (;;) {
    const std::vector<BrokerHealth> brokers = TRY(admin.brokers(task, deadline));
    const auto found =
        std::ranges::find(brokers, id, [](const auto& one) { return one.broker.id; });
    if (found == brokers.end()) return true;
    // A broker that is down cannot unregister itself.
    if (!found->alive) (void)admin.unregister(task, id, deadline);
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (cluster.runtime().now() + kProgressPause >= deadline) return false;
    TRY(cluster.runtime().sleep_for(task, kProgressPause));
  }
}

}  // namespace

std::vector<std::string> without_heir(const std::vector<BrokerHealth>& brokers,
                                      const std::vector<client::TopicView>& topics,
                                      BrokerId leaving) {
  std::vector<std::string> stuck;
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions)
      if (lists(p.replicas, leaving) &&
          std::ranges::none_of(brokers, [&](const BrokerHealth& other) {
            return other.alive && other.retire == "none" && !lists(p.replicas, other.broker.id);
          }))
        stuck.push_back(partition_name(topic.name, p));
  return stuck;
}

std::string nowhere_text(const std::vector<std::string>& stuck, BrokerId leaving) {
  return fmt::format(
      "{} partition(s), including {}, cannot be moved: every other broker is down, is being "
      "drained or decommissioned, or already has a replica. Start or add a broker, or cancel with "
      "`taffrail cluster decommission {} --undo`",
      stuck.size(), stuck.front(), leaving.value);
}

Result<int64_t> drain(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline) {
  TRY(set_retirement(task, cluster, id, "leaders", deadline));
  return wait_for_partitions(task, cluster, deadline, [&](const Placed& p) {
    return p.leader == id && p.replicas.size() > 1;
  });
}

Result<Decommission> decommission(Task& task, client::Cluster& cluster, BrokerId id,
                                  Instant deadline) {
  TRY(set_retirement(task, cluster, id, "replicas", deadline));
  Decommission state;
  state.moving = TRY(wait_for_partitions(task, cluster, deadline,
                                         [&](const Placed& p) { return lists(p.replicas, id); }));
  if (state.moving == 0) {
    state.has_left = TRY(await_departure(task, cluster, id, deadline));
    return state;
  }
  // The deadline has passed, so finding the reason gets some extra time.
  const Instant soon = cluster.runtime().now() + 2_s;
  const auto brokers = client::ClusterAdmin(cluster).brokers(task, soon);
  const auto topics = cluster.list_topics(task, soon);
  if (brokers && topics) state.stuck = without_heir(*brokers, *topics, id);
  state.moving = std::max<int64_t>(state.moving - std::ssize(state.stuck), 0);
  return state;
}

Result<> cancel_retirement(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline) {
  return set_retirement(task, cluster, id, std::nullopt, deadline);
}

}  // namespace taffrail::admin
