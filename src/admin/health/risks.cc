// Findings about what the failure of one broker or one rack would stop. They are notes, because
// nothing has failed, and a rolling restart waits for health.
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "admin/health/checks.h"
#include "admin/words.h"
#include "base/internal_topics.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "client/config_query.h"

namespace taffrail::admin {
namespace {

/// A smaller Raft group has no majority without one of its members.
constexpr size_t kTolerantSize = 3;

using RacksOfNodes = std::map<BrokerId, std::string>;

/// Empty if all nodes are in one rack, because such a cluster is not meant to survive its loss.
RacksOfNodes distinct_racks_of(const Presence& presence) {
  RacksOfNodes racks;
  std::set<std::string> names;
  for (const auto* nodes : {&presence.brokers, &presence.controllers})
    for (const client::BrokerHealth& health : *nodes)
      if (health.broker.rack) names.insert(racks[health.broker.id] = *health.broker.rack);
  return names.size() > 1 ? racks : RacksOfNodes();
}

/// The racks without which `members` have no majority.
std::set<std::string> indispensable_racks(const std::vector<BrokerId>& members,
                                          const RacksOfNodes& racks) {
  std::map<std::string_view, size_t> counts;
  std::set<std::string> found;
  for (const BrokerId id : members)
    if (const auto rack = racks.find(id);
        rack != racks.end() && ++counts[rack->second] * 2 >= members.size())
      found.insert(printable(rack->second));
  return found;
}

void note_voter_risks(const std::vector<BrokerId>& voters, const RacksOfNodes& racks,
                      Findings& findings) {
  constexpr std::string_view kEffect =
      "stops consumer groups, and all changes of topics and configs";
  if (voters.empty()) return;
  if (voters.size() < kTolerantSize)
    return findings.note(
        "few voters", "group 0",
        fmt::format("the metadata has {}, so the failure of {} {}. Three voters on three nodes "
                    "tolerate one failure",
                    voters.size() == 1 ? "one voter" : "two voters", some_of(voters, 1), kEffect));
  for (const std::string& rack : indispensable_racks(voters, racks))
    findings.note("depends on a rack", "group 0",
                  fmt::format("the voters ({}) have no majority without rack {}, so its failure "
                              "{}. Spread the nodes evenly over three or more racks",
                              list_of(voters), rack, kEffect));
}

void note_about_topic(const char* what, const std::string& topic, std::string why,
                      Findings& findings) {
  findings.all.push_back({what, printable(topic), std::move(why), false, topic});
}

void note_topic_risks(const client::TopicView& topic, const client::ReplicaMoves& moves,
                      const RacksOfNodes& racks, Findings& findings) {
  size_t fewest = kTolerantSize;
  std::set<std::string> needed_racks;
  const auto add = [&](const std::vector<BrokerId>& members) {
    if (members.size() >= kTolerantSize)
      needed_racks.merge(indispensable_racks(members, racks));
    else if (!members.empty())
      fewest = std::min(fewest, members.size());
  };
  for (const client::PartitionView& p : topic.partitions) {
    const auto move = moves.find({topic.name, p.index});
    add(move == moves.end() ? p.replicas : move->second.from);
    if (move != moves.end()) add(move->second.to);
  }
  if (fewest < kTolerantSize) {
    const char* users = topic.name == kOffsetsTopic ? "consumer groups" : "transactions";
    note_about_topic(
        "few replicas", topic.name,
        is_internal_topic(topic.name)
            ? fmt::format("{} depend on this topic, and one stopped broker ends reads and writes "
                          "of a partition. On three or more brokers it grows by itself. If you "
                          "have placed it manually, run `taffrail topic alter {} --replicas 3`",
                          users, topic.name)
            : few_replicas_text(fewest),
        findings);
  }
  for (const std::string& rack : needed_racks)
    note_about_topic(
        "depends on a rack", topic.name,
        fmt::format("a partition has no majority without rack {}, so the failure of that rack ends "
                    "its reads and writes. Spread the replicas over three or more racks, with "
                    "`taffrail cluster balance` or `taffrail topic move`",
                    rack),
        findings);
}

}  // namespace

void check_single_failures(const Presence& presence, const std::vector<client::TopicView>& topics,
                           const client::ReplicaMoves& moves, Findings& findings) {
  // Nobody expects a cluster of one node to survive that node.
  if (presence.brokers.size() + presence.controllers.size() < 2) return;
  const RacksOfNodes racks = distinct_racks_of(presence);
  note_voter_risks(presence.voters, racks, findings);
  for (const client::TopicView& topic : topics) note_topic_risks(topic, moves, racks, findings);
}

// Health does not require the right to describe configs, so topics that are refused are left out.
void check_required_replicas(Task& task, client::Cluster& cluster,
                             const std::vector<client::TopicView>& topics, Instant deadline,
                             Findings& findings) {
  constexpr const char* kConfig = "min.insync.replicas";
  std::vector<std::pair<std::string, size_t>> replicas;
  client::ConfigQuery query(protocol::ConfigResourceType::kTopic,
                            std::vector<std::string>{kConfig});
  for (const client::TopicView& topic : topics) {
    size_t fewest = SIZE_MAX;
    for (const client::PartitionView& p : topic.partitions)
      fewest = std::min(fewest, p.replicas.size());
    if (fewest < kTolerantSize) continue;
    replicas.emplace_back(topic.name, fewest);
    query.add(topic.name);
  }
  if (replicas.empty()) return;
  const auto answer = cluster.call_any(task, query.request(), deadline);
  if (!answer) return findings.note("not checked", kConfig, printable(answer.error().text()));
  const std::vector<Result<client::Configs>> all = query.configs(*answer);
  for (size_t i = 0; i < all.size(); ++i) {
    const std::string value = all[i] ? client::value_in(*all[i], kConfig).value_or("") : "";
    if (parse_java_number<size_t>(trimmed(value)).value_or(0) >= replicas[i].second)
      note_about_topic("all replicas required", replicas[i].first,
                       "min.insync.replicas is not below the number of replicas, so one stopped "
                       "broker ends writes with acks=all. Lower it, or add replicas",
                       findings);
  }
}

}  // namespace taffrail::admin
