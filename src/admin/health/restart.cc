#include "admin/health/restart.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/health/presence.h"
#include "admin/health/readiness.h"
#include "admin/placement.h"
#include "admin/words.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "client/admin/balance_admin.h"

namespace taffrail::admin {
namespace {

using client::BrokerHealth;
using client::MetadataQuorum;
using client::PartitionView;

/// min.insync.replicas of a topic; 1 if the brokers do not report it.
Result<size_t> least_in_sync(Task& task, client::Cluster& cluster, const std::string& topic,
                             Instant deadline) {
  size_t least = 1;
  for (const auto& config : TRY(client::Admin(cluster).describe_topic(task, topic, deadline)))
    if (config.name == "min.insync.replicas" && config.value)
      least = parse_java_number<size_t>(trimmed(*config.value)).value_or(1);
  return least;
}

/// Why replicas of a partition other than the one on `away` do not count: "; broker 2: ...".
std::string unready_text(const Readiness& readiness, const client::TopicPartition& of,
                         const std::vector<BrokerId>& replicas, BrokerId away) {
  std::string text;
  for (const BrokerId id : replicas) {
    if (id == away) continue;
    if (readiness.silent.contains(id))
      text += fmt::format("; {} does not respond", broker_name(id));
    else if (const auto* unready = readiness.find(of, id))
      text += fmt::format("; {}: {}", broker_name(id), printable(unready->why));
  }
  return text;
}

/// Why the ready replicas on `left` are not `needed` in mutual contact. Empty if they are.
std::string missing_contact(const Presence& presence, const std::vector<BrokerId>& left,
                            size_t needed) {
  const size_t most = presence.most_in_contact(left);
  if (most >= needed) return {};
  std::string text = fmt::format(
      "only {} of the remaining brokers ({}) could reach each other, and at least {} must", most,
      list_of(left), needed);
  for (const auto& [a, b] : presence.broken_links)
    if (lists(left, a) && lists(left, b))
      text += fmt::format("; brokers {} and {} cannot reach each other", a.value, b.value);
  return text;
}

void check_quorum_without(const MetadataQuorum& quorum, BrokerId away,
                          const std::set<BrokerId>& alive, const Presence& presence,
                          const Readiness& readiness, Findings& findings) {
  const client::TopicPartition metadata{kMetadataTopic, 0};
  std::vector<BrokerId> brokers;
  size_t voters = 0;
  std::vector<BrokerId> left;
  for (const auto& member : quorum.members) {
    if (!member.voter) continue;
    ++voters;
    brokers.push_back(member.broker);
    // An entry that is on its way is not committed, so a voter may lack it.
    if (member.lag == 0 && alive.contains(member.broker) && member.broker != away &&
        readiness.find(metadata, member.broker) == nullptr)
      left.push_back(member.broker);
  }
  if (left.size() < voters / 2 + 1)
    findings.bad(
        "metadata", "group 0",
        fmt::format("{} of {} voters would remain up to date, and a majority is {}{}", left.size(),
                    voters, voters / 2 + 1, unready_text(readiness, metadata, brokers, away)));
  else if (std::string why = missing_contact(presence, left, voters / 2 + 1); !why.empty())
    findings.bad("metadata", "group 0", std::move(why));
}

/// Which majority of a moving partition would be lost with `away`. Empty if neither would.
std::string majority_lost_in_move(const client::ReplicaMove& move,
                                  const std::vector<BrokerId>& left, BrokerId away) {
  for (const auto& [members, side] : {std::pair(&move.from, "from"), std::pair(&move.to, "to")}) {
    const auto ready =
        std::ranges::count_if(*members, [&](BrokerId id) { return lists(left, id); });
    if (lists(*members, away) && ready * 2 <= std::ssize(*members))
      return fmt::format(
          "{} of the replicas that it moves {} ({}) would be in sync, and reads and writes need a "
          "majority of them",
          ready, side, list_of(*members));
  }
  return {};
}

}  // namespace

Result<Findings> check_restart(Task& task, client::Cluster& cluster, BrokerId id,
                               Instant deadline) {
  client::ClusterAdmin admin(cluster);
  Presence presence = TRY(find_presence(task, cluster, deadline));
  TRY(admin.add_details(task, presence.brokers, deadline));
  const std::vector<BrokerHealth>& brokers = presence.brokers;
  const auto is_meant = [&](const BrokerHealth& health) { return health.broker.id == id; };
  if (std::ranges::none_of(brokers, is_meant) &&
      std::ranges::none_of(presence.controllers, is_meant))
    return fail(Errc::kNotFound, fmt::format("broker {} is not registered", id.value));
  Findings findings;
  // The replicas of a silent broker do not count, even if they are still in an in-sync set.
  std::set<BrokerId> alive = presence.alive;
  const MetadataQuorum quorum = TRY(admin.quorum(task, deadline));
  const std::vector<client::TopicView> topics = TRY(cluster.list_topics(task, deadline));
  client::ReplicaMoves moves = TRY(client::BalanceAdmin(cluster).moves(task, deadline));
  const Readiness readiness = TRY(check_readiness(task, cluster, brokers, topics, deadline));
  for (const BrokerId silent : readiness.silent) alive.erase(silent);
  for (const BrokerHealth& health : presence.controllers)
    if (!health.troubles.empty()) alive.erase(health.broker.id);
  check_quorum_without(quorum, id, alive, presence, readiness, findings);
  for (const client::TopicView& topic : topics) {
    std::optional<size_t> least;
    for (const PartitionView& p : topic.partitions) {
      if (!lists(p.replicas, id)) continue;
      const std::string name = partition_name(topic.name, p);
      if (p.replicas.size() == 1) {
        findings.bad("only replica", name,
                     "no other broker has a replica, so the partition could be neither read nor "
                     "written; `taffrail topic alter TOPIC --replicas 3` adds replicas",
                     topic.name);
        continue;
      }
      if (!least) least = TRY(least_in_sync(task, cluster, topic.name, deadline));
      // A min.insync.replicas above the number of replicas counts as that number.
      const size_t needed =
          std::max(p.replicas.size() / 2 + 1, std::min(*least, p.replicas.size()));
      std::vector<BrokerId> left = p.in_sync;
      std::erase_if(left, [&](BrokerId other) {
        return other == id || !alive.contains(other) ||
               readiness.find({topic.name, p.index}, other) != nullptr;
      });
      const client::ReplicaMove& move = moves[{topic.name, p.index}];
      const std::string shortage =
          fmt::format("{} of {} replicas would be in sync, and acks=all needs {}{}", left.size(),
                      p.replicas.size(), needed,
                      p.replicas.size() == 2 && move.to.empty() ? "; " + few_replicas_text(2)
                      : left.size() * 2 <= p.replicas.size() ? "; without a majority, reads end too"
                                                             : "");
      if (left.size() < needed)
        findings.bad("no writes", name,
                     shortage + unready_text(readiness, {topic.name, p.index}, p.replicas, id),
                     topic.name, shortage);
      else if (std::string lost = majority_lost_in_move(move, left, id); !lost.empty())
        findings.bad("no writes", name, std::move(lost), topic.name);
      else if (std::string why = missing_contact(presence, left, needed); !why.empty())
        findings.bad("no writes", name, std::move(why), topic.name);
    }
  }
  return findings;
}

}  // namespace taffrail::admin
