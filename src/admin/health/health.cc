#include "admin/health/health.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/health/checks.h"
#include "admin/queues.h"
#include "admin/tier/tiers.h"
#include "admin/words.h"
#include "base/internal_topics.h"
#include "base/printable.h"
#include "client/admin/txn_admin.h"

namespace taffrail::admin {
namespace {

using client::BrokerHealth;
using client::MetadataQuorum;
using client::PartitionView;

Result<> check_transactions(Task& task, client::Cluster& cluster, Instant deadline,
                            Findings& findings) {
  // Younger transactions are ordinary work. The margin also covers clocks that differ.
  constexpr Duration kLong = 10_s;
  client::TxnAdmin admin(cluster);
  for (const client::TxnDescription& t : TRY(admin.list(task, true, deadline))) {
    if (*t.open_for < kLong) continue;
    const bool overdue = *t.open_for > t.timeout + kLong;
    const std::string next =
        t.state == "Ongoing"
            ? fmt::format("its timeout is {} s, and `taffrail txn abort` aborts it now",
                          t.timeout.ms() / 1000)
            : "its outcome is decided, and it completes when each of its partitions has a majority";
    findings.all.push_back(
        {overdue ? "transaction overdue" : "transaction open", partitions_text(t.partitions),
         fmt::format("{} (producer {}) has blocked read_committed consumers for {} s: {}",
                     printable(t.id), t.producer.value, t.open_for->ms() / 1000, next),
         overdue});
  }
  for (const client::OpenTxn& t : TRY(admin.hanging(task, deadline)))
    findings.bad(
        "transaction hangs", t.in.text(),
        fmt::format("producer {0} blocks read_committed consumers at offset {1}, and no "
                    "coordinator will end its transaction: run `taffrail txn abort --producer {0}`",
                    t.producer.value, t.first.value));
  return {};
}

void check_tiers(Task& task, client::Cluster& cluster, Instant deadline, Findings& findings) {
  const Result<TierReply> status = ask_tiers(task, cluster, {TierRequest::Action::kStatus},
                                             std::min(deadline, cluster.runtime().now() + 4_s));
  if (!status) return findings.note("not checked", "backups", printable(status.error().text()));
  for (const TierFinding& one : status->findings)
    findings.all.push_back(
        {printable(one.name), printable(one.subject), printable(one.text), one.is_problem});
}

}  // namespace

Result<Health> check_health(Task& task, client::Cluster& cluster, Instant deadline) {
  Findings findings;
  Presence presence = TRY(find_presence(task, cluster, deadline));
  const Instant now = cluster.runtime().now();
  TRY(client::ClusterAdmin(cluster).add_details(task, presence.brokers,
                                                now + (deadline - now) / 3));
  const std::vector<BrokerHealth>& brokers = presence.brokers;
  const std::set<BrokerId>& alive = presence.alive;
  std::set<client::TopicPartition> damaged;
  std::set<client::TopicPartition> caching;
  for (const BrokerHealth& health : brokers)
    for (const client::ReplicaTrouble& trouble : health.troubles)
      (is_due_to_caching(trouble) ? caching : damaged).insert(trouble.of);
  for (const BrokerHealth& health : presence.controllers)
    if (!health.troubles.empty()) damaged.insert({kMetadataTopic, 0});
  // Half of the time: without a leader of the metadata the other checks must still run.
  const Instant give_up = cluster.runtime().now() + (deadline - cluster.runtime().now()) / 2;
  const Result<MetadataQuorum> quorum = presence.missing_voters().empty()
                                            ? settled_quorum(task, cluster, alive, give_up)
                                            : fail(Errc::kUnavailable);
  if (task.cancelled()) return fail(Errc::kCancelled);
  const std::vector<client::TopicView> topics = TRY(cluster.list_topics(task, deadline));
  const auto listed =
      client::BalanceAdmin(cluster).moves(task, std::min(deadline, cluster.runtime().now() + 1_s));
  if (!listed) findings.note("not checked", "moves", printable(listed.error().text()));
  const client::ReplicaMoves moves = listed.value_or(client::ReplicaMoves());
  check_links(presence, findings);
  check_controllers(presence, findings);
  check_brokers(presence, topics, findings);
  if (quorum)
    check_quorum(*quorum, alive, findings);
  else
    report_missing_controller(presence, damaged.contains({kMetadataTopic, 0}), findings);
  size_t partitions = 0;
  const Readiness readiness = TRY(check_readiness(task, cluster, brokers, topics, deadline));
  report_unready(readiness, brokers, quorum, findings);
  check_configs(task, cluster, presence.alive_brokers(), readiness,
                std::min(deadline, cluster.runtime().now() + 2_s), findings);
  check_decommissions(task, cluster, brokers, topics,
                      std::min(deadline, cluster.runtime().now() + 2_s), findings);
  const BalancedReplicas filled =
      quorum ? find_balanced_replicas(task, cluster, topics, readiness,
                                      std::min(deadline, cluster.runtime().now() + 1_s), findings)
             : BalancedReplicas();
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions) {
      ++partitions;
      check_partition(topic.name, p, presence, readiness, damaged.contains({topic.name, p.index}),
                      caching.contains({topic.name, p.index}), filled, moves, findings);
    }
  check_held_moves(brokers, topics, moves, findings);
  check_single_failures(presence, topics, moves, findings);
  check_required_replicas(task, cluster, topics, std::min(deadline, cluster.runtime().now() + 1_s),
                          findings);
  check_racks(brokers, findings);
  if (quorum && brokers.size() > 1) {
    check_balancing(task, cluster, std::min(deadline, cluster.runtime().now() + 1_s), findings);
    check_blocked_balancing(task, cluster, presence, topics,
                            std::min(deadline, cluster.runtime().now() + 1_s), findings);
  }
  const Instant soon = std::min(deadline, cluster.runtime().now() + 3_s);
  if (std::ranges::count(topics, kTransactionsTopic, &client::TopicView::name) > 0)
    if (const Result<> seen = check_transactions(task, cluster, soon, findings); !seen)
      findings.note("not checked", "transactions", printable(seen.error().text()));
  if (std::ranges::any_of(brokers, &BrokerHealth::has_share_groups))
    if (const Result<> seen = check_queues(
            task, cluster, std::min(deadline, cluster.runtime().now() + 3_s), findings);
        !seen)
      findings.note("not checked", "queues", printable(seen.error().text()));
  if (presence.has_mirrors)
    check_mirrors(task, cluster, std::min(deadline, cluster.runtime().now() + 4_s), findings);
  if (presence.has_tiers) check_tiers(task, cluster, deadline, findings);
  if (task.cancelled()) return fail(Errc::kCancelled);
  return Health{std::move(findings), brokers.size(), partitions};
}

}  // namespace taffrail::admin
