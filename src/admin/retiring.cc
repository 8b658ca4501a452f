#include "admin/retiring.h"

#include <fmt/core.h>

#include <map>
#include <set>

#include "admin/placement.h"
#include "admin/words.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/list_partition_reassignments.h"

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
    using Nodes = protocol::DescribeClusterResponse;
    const Nodes nodes = TRY(admin.contacts(task, std::nullopt, deadline));
    const auto broker = std::ranges::find(nodes.brokers, id, &Nodes::Broker::broker_id);
    const bool is_broker = broker != nodes.brokers.end();
    if (!is_broker && std::ranges::count(nodes.controllers, id, &Nodes::Controller::node_id) == 0)
      return true;
    // A node that is down cannot unregister itself.
    if (is_broker ? broker->is_fenced : !lists(nodes.heard, id))
      (void)admin.unregister(task, id, deadline);
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (cluster.runtime().now() + kProgressPause >= deadline) return false;
    TRY(cluster.runtime().sleep_for(task, kProgressPause));
  }
}

/// Returns how many replicas the broker still has at the deadline.
Result<int64_t> await_empty_broker(Task& task, client::Cluster& cluster, BrokerId id,
                                   Instant deadline,
                                   const std::function<void(int64_t)>& on_progress) {
  Runtime& runtime = cluster.runtime();
  int64_t reported = 0;
  for (Instant next_report = runtime.now() + 1_s;;) {
    const std::vector<Placed> all = TRY(all_partitions(task, cluster, deadline));
    const int64_t left =
        std::ranges::count_if(all, [&](const Placed& p) { return lists(p.replicas, id); });
    if (left > 0 && left != reported && runtime.now() >= next_report) {
      on_progress(left);
      reported = left;
      next_report = runtime.now() + 5_s;
    }
    if (left == 0 || runtime.now() + kProgressPause >= deadline) return left;
    TRY(runtime.sleep_for(task, kProgressPause));
  }
}

/// The running moves that remove a replica from `leaving`, with the brokers that each move adds.
using MovesOff = std::map<client::TopicPartition, std::vector<BrokerId>>;
Result<MovesOff> find_moves_off(Task& task, client::Cluster& cluster, BrokerId leaving,
                                Instant deadline) {
  const auto answer =
      TRY(cluster.call_any(task, protocol::ListPartitionReassignmentsRequest(), deadline));
  TRY(client::check_code(answer.error_code, "the reassignments"));
  MovesOff moves;
  for (const auto& topic : answer.topics)
    for (const auto& p : topic.partitions)
      if (lists(p.removing_replicas, leaving))
        moves[{topic.name, p.partition_index}] = p.adding_replicas;
  return moves;
}

// Metadata lists the new replicas of a running move among the others. `added` is null if no move
// removes the replica yet.
bool has_heir(const std::vector<BrokerHealth>& brokers, const PartitionView& p,
              const std::vector<BrokerId>* added) {
  if (added != nullptr && added->empty()) return true;
  return std::ranges::any_of(brokers, [&](const BrokerHealth& other) {
    const BrokerId id = other.broker.id;
    return other.alive && other.retire == "none" &&
           (!lists(p.replicas, id) || (added != nullptr && lists(*added, id)));
  });
}

}  // namespace

Result<StuckPartitions> find_stuck_partitions(Task& task, client::Cluster& cluster,
                                              const std::vector<BrokerHealth>& brokers,
                                              const std::vector<client::TopicView>& topics,
                                              BrokerId leaving, Instant deadline) {
  const MovesOff moves = TRY(find_moves_off(task, cluster, leaving, deadline));
  // A move may have ended since `topics` was read, and is then missing from `moves`.
  std::set<client::TopicPartition> remaining;
  for (const Placed& p : TRY(all_partitions(task, cluster, deadline)))
    if (lists(p.replicas, leaving)) remaining.insert(p.at);
  std::vector<std::string> without_heir;
  std::vector<std::string> without_leader;
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions) {
      const client::TopicPartition at{topic.name, p.index};
      if (!lists(p.replicas, leaving) || !remaining.contains(at)) continue;
      const auto move = moves.find(at);
      if (!has_heir(brokers, p, move == moves.end() ? nullptr : &move->second))
        without_heir.push_back(partition_name(topic.name, p));
      else if (!has_live_leader(p))
        without_leader.push_back(partition_name(topic.name, p));
    }
  StuckPartitions stuck;
  stuck.count = std::ssize(without_heir) + std::ssize(without_leader);
  if (!without_heir.empty())
    stuck.reasons.push_back(fmt::format(
        "{} partition(s), including {}, cannot be moved: every other broker is down, is being "
        "drained or decommissioned, or already has a replica. Start or add a broker, or cancel "
        "with `taffrail cluster decommission {} --undo`",
        without_heir.size(), without_heir.front(), leaving.value));
  if (!without_leader.empty())
    stuck.reasons.push_back(fmt::format(
        "{} partition(s), including {}, cannot be moved while they have no leader. `taffrail "
        "cluster health` reports the cause, and whether they need an unclean election. The "
        "decommission continues when they have a leader",
        without_leader.size(), without_leader.front()));
  return stuck;
}

Result<> begin_drain(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline) {
  return set_retirement(task, cluster, id, "leaders", deadline);
}

Result<int64_t> await_drain(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline) {
  return wait_for_partitions(task, cluster, deadline, [&](const Placed& p) {
    return p.leader == id && p.replicas.size() > 1;
  });
}

Result<> begin_decommission(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline) {
  return set_retirement(task, cluster, id, "replicas", deadline);
}

Result<Decommission> await_decommission(Task& task, client::Cluster& cluster, BrokerId id,
                                        Instant deadline,
                                        const std::function<void(int64_t)>& on_progress) {
  Decommission state;
  state.moving = TRY(await_empty_broker(task, cluster, id, deadline, on_progress));
  if (state.moving == 0) {
    state.has_left = TRY(await_departure(task, cluster, id, deadline));
    return state;
  }
  // The deadline has passed, so finding the reason gets some extra time.
  const Instant soon = cluster.runtime().now() + 2_s;
  const auto brokers = client::ClusterAdmin(cluster).brokers(task, soon);
  const auto topics = cluster.list_topics(task, soon);
  if (brokers && topics)
    state.stuck =
        find_stuck_partitions(task, cluster, *brokers, *topics, id, cluster.runtime().now() + 2_s)
            .value_or(StuckPartitions());
  state.moving = std::max<int64_t>(state.moving - state.stuck.count, 0);
  return state;
}

Result<> cancel_retirement(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline) {
  return set_retirement(task, cluster, id, std::nullopt, deadline);
}

}  // namespace taffrail::admin
