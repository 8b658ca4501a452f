// Findings about moves of replicas: balancing and decommissions.
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "admin/health/checks.h"
#include "admin/placement.h"
#include "admin/retiring.h"
#include "admin/words.h"
#include "base/printable.h"
#include "client/admin/balance_admin.h"

namespace taffrail::admin {
namespace {

using client::BrokerHealth;
using client::PartitionView;

}  // namespace

void check_decommissions(Task& task, client::Cluster& cluster,
                         const std::vector<BrokerHealth>& brokers,
                         const std::vector<client::TopicView>& topics, Instant deadline,
                         Findings& findings) {
  for (const BrokerHealth& health : brokers) {
    if (health.retire != "replicas") continue;
    const BrokerId id = health.broker.id;
    const auto stuck = find_stuck_partitions(task, cluster, brokers, topics, id, deadline);
    if (!stuck) {
      findings.note("not checked", "decommission of " + broker_name(id),
                    printable(stuck.error().text()));
      continue;
    }
    for (const std::string& reason : stuck->reasons)
      findings.bad("cannot leave", broker_name(id), reason);
  }
}

// Nothing is wrong with such topics, but a broker that is added gets none of their replicas.
void check_balancing(Task& task, client::Cluster& cluster, Instant deadline, Findings& findings) {
  const auto status = client::BalanceAdmin(cluster).excluded_topics(task, deadline);
  if (!status || status->unrecorded_topics.empty()) return;
  const std::vector<std::string>& topics = status->unrecorded_topics;
  findings.note("not balanced",
                printable(topics.front()) +
                    (topics.size() > 1 ? fmt::format(" and {} more", topics.size() - 1) : ""),
                "topics from before version 0.3 may have been placed manually, so they are not "
                "spread to new brokers; `taffrail cluster balance --include-old` allows that");
}

// The damage itself is reported as a problem, so this is a note.
void check_held_moves(const std::vector<BrokerHealth>& brokers,
                      const std::vector<client::TopicView>& topics,
                      const client::ReplicaMoves& moves, Findings& findings) {
  for (const BrokerHealth& health : brokers)
    for (const client::ReplicaTrouble& trouble : health.troubles) {
      const auto move = moves.find(trouble.of);
      if (move == moves.end() || move->second.leaving.empty()) continue;
      const auto topic = std::ranges::find(topics, trouble.of.topic, &client::TopicView::name);
      const PartitionView* p = topic == topics.end() ? nullptr : topic->find(trouble.of.partition);
      if (p == nullptr || p->leader != health.broker.id) continue;
      findings.note(
          "move waits", partition_name(topic->name, *p),
          move->second.leaving == std::vector{p->leader}
              ? "the leader's replica is damaged, and cannot be copied until it is repaired"
              : fmt::format(
                    "the leader's replica is damaged, so the replica on broker {} is kept while it "
                    "may hold the only intact copy. Start that broker, with an empty data "
                    "directory only if its disk is lost. If it is running, undo any decommission "
                    "of it; `topic move {} {} --back` then makes it a source of the repair",
                    list_of(move->second.leaving), printable(topic->name), p->index));
    }
}

// The question makes the balancer plan at once, so it is asked only if the brokers are uneven.
void check_blocked_balancing(Task& task, client::Cluster& cluster, const Presence& presence,
                             const std::vector<client::TopicView>& topics, Instant deadline,
                             Findings& findings) {
  if (presence.alive_brokers().size() < presence.brokers.size()) return;
  std::map<BrokerId, int64_t> replicas;
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions)
      for (const BrokerId id : p.replicas) ++replicas[id];
  std::set<int64_t> counts;
  for (const BrokerId id : presence.alive_brokers()) counts.insert(replicas[id]);
  if (counts.empty() || *counts.rbegin() - *counts.begin() <= 1) return;
  const auto status = client::BalanceAdmin(cluster).describe(task, deadline);
  if (status && status->state == "blocked")
    findings.note("balancing blocked", "cluster", printable(status->reason));
}

void check_racks(const std::vector<BrokerHealth>& brokers, Findings& findings) {
  std::vector<BrokerId> without;
  for (const BrokerHealth& health : brokers)
    if (!health.broker.rack) without.push_back(health.broker.id);
  if (!without.empty() && without.size() < brokers.size())
    findings.note("no rack", "broker " + list_of(without),
                  "other brokers have a rack, but the balancer spreads replicas over the racks "
                  "only if every broker has one: set node.rack");
}

// The balancer's moves are ordinary work, so a replica that it is filling is no problem. Neither is
// a replica that has just been replaced.
BalancedReplicas find_balanced_replicas(Task& task, client::Cluster& cluster,
                                        const std::vector<client::TopicView>& topics,
                                        const Readiness& readiness, Instant deadline,
                                        Findings& findings) {
  std::map<client::TopicPartition, const PartitionView*> lacking;
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions) {
      // `readiness` is newer than `topics`, so it may show a replica that was replaced meanwhile.
      const auto is_unready = [&](BrokerId id) {
        return readiness.find({topic.name, p.index}, id) != nullptr;
      };
      if (p.in_sync.size() < p.replicas.size() || std::ranges::any_of(p.replicas, is_unready))
        lacking[{topic.name, p.index}] = &p;
    }
  BalancedReplicas replicas;
  if (lacking.empty()) return replicas;
  const auto status = client::BalanceAdmin(cluster).describe(task, deadline);
  if (!status) return replicas;
  const auto are_in_sync = [](const std::vector<BrokerId>& brokers, const PartitionView& p) {
    return std::ranges::all_of(brokers, [&](BrokerId id) { return lists(p.in_sync, id); });
  };
  for (const auto& move : status->moves) {
    const auto seen = lacking.find({move.topic, move.partition_index});
    if (!move.is_running || seen == lacking.end()) continue;
    for (const BrokerId id : seen->second->replicas)
      if (!lists(move.from, id) || (!lists(move.to, id) && are_in_sync(move.to, *seen->second)))
        replicas.insert({seen->first, id});
  }
  // The moves of small partitions may have ended since `topics` was read.
  if (const auto later = cluster.list_topics(task, deadline))
    for (const client::TopicView& topic : *later)
      for (const PartitionView& p : topic.partitions)
        if (const auto seen = lacking.find({topic.name, p.index});
            seen != lacking.end() && p.replicas.size() < seen->second->replicas.size() &&
            are_in_sync(p.replicas, p))
          for (const BrokerId id : seen->second->replicas) replicas.insert({seen->first, id});
  if (status->running_moves > 0)
    findings.note("balancing", "cluster",
                  fmt::format("{} partition(s) are moving; `taffrail cluster balance` shows the "
                              "progress",
                              status->running_moves));
  return replicas;
}

}  // namespace taffrail::admin
