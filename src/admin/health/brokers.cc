// Findings about brokers: their links, disks, own notices and configs.
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "admin/health/checks.h"
#include "admin/placement.h"
#include "admin/words.h"
#include "base/printable.h"
#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/deletion_settings.h"

namespace taffrail::admin {
namespace {

using client::BrokerHealth;
using client::MetadataQuorum;
using client::PartitionView;

// Names the largest topics: deleting their records frees space.
void report_full_directory(const client::FullDirectory& directory, const std::string& broker,
                           Findings& findings) {
  constexpr size_t kNamed = 3;
  std::string held;
  for (size_t i = 0; i < std::min(kNamed, directory.topics.size()); ++i)
    append_item(held, fmt::format("{} {}", printable(directory.topics[i].first),
                                  size_text(directory.topics[i].second)));
  if (directory.topics.size() > kNamed) held += ", ...";
  findings.bad(
      "disk full", fmt::format("{} {}", broker, printable(directory.name)),
      fmt::format("the directory accepts no more records; its largest topics: {}. Free space with "
                  "`taffrail topic trim`, a shorter retention, or a larger disk",
                  held.empty() ? "none" : held));
}

int64_t count_replicas(const std::vector<client::TopicView>& topics, BrokerId id,
                       bool only_without_leader = false) {
  int64_t count = 0;
  for (const client::TopicView& topic : topics)
    count += std::ranges::count_if(topic.partitions, [&](const PartitionView& p) {
      return lists(p.replicas, id) && !(only_without_leader && has_live_leader(p));
    });
  return count;
}

// A decommission needs a leader of the metadata, and a leader for each partition that it moves.
std::string remedy_for_absence(const Presence& presence,
                               const std::vector<client::TopicView>& topics, BrokerId id) {
  if (!presence.missing_voters().empty()) return "start it";
  const int64_t leaderless = count_replicas(topics, id, /*only_without_leader=*/true);
  if (leaderless == 0) return "start it, or decommission it";
  return fmt::format(
      "start it. A decommission cannot finish while {} of its partitions {} no leader", leaderless,
      leaderless == 1 ? "has" : "have");
}

// A broker with such errors serves as it did before its upgrade. They are notes, because a rolling
// upgrade waits for health.
void report_config_errors(BrokerId id, const client::ConfigEntry& config, Findings& findings) {
  if (config.name != "taffrail.config.errors" || !config.value) return;
  for (std::string_view rest = *config.value; !rest.empty();) {
    const size_t end = std::min(rest.find('\n'), rest.size());
    findings.note("config error", broker_name(id), printable(rest.substr(0, end)));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
}

}  // namespace

// The broken links of a broker that is cut off are reported with that broker.
void check_links(const Presence& presence, Findings& findings) {
  constexpr std::string_view kRemedy =
      "check the network between them, and their internal addresses";
  for (const BrokerId id : presence.cut_off) {
    std::vector<BrokerId> others;
    for (const BrokerHealth& health : presence.brokers)
      if (health.broker.id == presence.witness || presence.is_broken(id, health.broker.id))
        others.push_back(health.broker.id);
    findings.bad("broker cut off", broker_name(id),
                 fmt::format("it is running, but it and broker {} cannot reach each other: {}",
                             list_of(others), kRemedy));
  }
  for (const auto& [a, b] : presence.broken_links)
    if (!presence.cut_off.contains(a) && !presence.cut_off.contains(b))
      findings.bad("link broken", fmt::format("brokers {} and {}", a.value, b.value),
                   fmt::format("both are running, but they cannot reach each other: {}", kRemedy));
}

bool is_due_to_caching(const client::ReplicaTrouble& trouble) {
  return trouble.kind() == client::ReplicaTrouble::kUnsyncedRecords;
}

const char* finding_of(const client::ReplicaTrouble& trouble) {
  if (trouble.kind() == client::ReplicaTrouble::kSecondCluster) return "second cluster";
  if (trouble.kind() == client::ReplicaTrouble::kTwoHistories) return "two histories";
  return is_due_to_caching(trouble) ? "replica in doubt" : "replica damaged";
}

// Absent brokers come first, because they often cause the other findings.
void check_brokers(const Presence& presence, const std::vector<client::TopicView>& topics,
                   Findings& findings) {
  for (const BrokerHealth& health : presence.brokers)
    if (const BrokerId id = health.broker.id; !health.alive && !presence.cut_off.contains(id))
      findings.bad("broker away", broker_name(id),
                   "it has not responded recently: " + remedy_for_absence(presence, topics, id), {},
                   broker_name(id));
  for (const BrokerHealth& health : presence.brokers) {
    const std::string name = broker_name(health.broker.id);
    for (const client::ReplicaTrouble& trouble : health.troubles)
      findings.bad(finding_of(trouble), fmt::format("{} on {}", trouble.of.text(), name),
                   trouble.what, is_due_to_caching(trouble) ? trouble.of.topic : std::string(),
                   is_due_to_caching(trouble) ? "caching" : "");
    for (const std::string& directory : health.failed_directories)
      findings.bad("directory failed", fmt::format("{} {}", name, printable(directory)),
                   "its replicas have stopped: repair or replace the disk, and restart the broker");
    for (const client::FullDirectory& directory : health.full_directories)
      report_full_directory(directory, name, findings);
    std::set<std::pair<std::string_view, std::string_view>> seen;  // Each shard may report it.
    for (const client::SecurityNotice& notice : health.notices)
      if (seen.emplace(notice.what, notice.why).second)
        findings.all.push_back({notice.what, name, notice.why, notice.is_problem});
    if (health.retire == "leaders")
      findings.note("draining", name,
                    "it gets no new leaderships; `cluster drain --undo` cancels the drain");
    if (health.retire == "replicas")
      findings.note("leaving", name,
                    fmt::format("it still has {} replica(s), and leaves the cluster when they have "
                                "moved; `cluster decommission {} --undo` cancels this",
                                count_replicas(topics, health.broker.id), health.broker.id.value));
  }
}

// Replicas of partitions that are only behind are reported with their partition.
void report_unready(const Readiness& readiness, const std::vector<BrokerHealth>& brokers,
                    const Result<MetadataQuorum>& quorum, Findings& findings) {
  for (const BrokerHealth& health : brokers)
    if (const auto refusal = readiness.refusals.find(health.broker.id);
        refusal != readiness.refusals.end())
      findings.bad(
          "broker unreachable", broker_name(health.broker.id),
          fmt::format("it responds, but TLS or the login fails: {}. Other brokers work with the "
                      "same client settings, so check this broker's certificate and users first",
                      printable(refusal->second)));
    else if (readiness.silent.contains(health.broker.id))
      findings.bad(
          "broker unreachable", broker_name(health.broker.id),
          fmt::format("the cluster counts it as alive, but it does not respond at its advertised "
                      "address {}: {}",
                      printable(health.broker.at.text()),
                      quorum ? "unless it has just started, check the address that it advertises"
                             : "it may be starting, and waiting for a leader of the metadata"));
  for (const auto& [replica, unready] : readiness.unready)
    if (unready.kind == Readiness::Unready::kCoordinator)
      findings.bad("coordinator broken",
                   fmt::format("{} on {}", replica.first.text(), broker_name(replica.second)),
                   printable(unready.why));
  if (!quorum) return;
  for (const auto& member : quorum->members)
    if (const auto* unready = readiness.find({kMetadataTopic, 0}, member.broker);
        member.voter && member.caught_up && unready != nullptr &&
        unready->kind == Readiness::Unready::kBehind)
      findings.bad("metadata voter behind", broker_name(member.broker), unready->why);
}

// The brokers differ during every rolling change of their files, so this is a note. Releases before
// 0.5 describe no differences, and apply their own values.
void check_configs(Task& task, client::Cluster& cluster, const std::set<BrokerId>& alive,
                   const Readiness& readiness, Instant deadline, Findings& findings) {
  std::map<std::string, std::map<std::string, std::vector<BrokerId>>> values;
  ConfigMap differences;
  for (const BrokerId id : alive) {
    if (readiness.silent.contains(id)) continue;
    const auto configs = client::ClusterAdmin(cluster).configs(task, id, deadline);
    if (!configs) continue;
    for (const client::ConfigEntry& config : *configs) {
      report_config_errors(id, config, findings);
      if (config.name.starts_with(kDifferencePrefix))
        differences[config.name.substr(kDifferencePrefix.size())] = config.value.value_or("");
      if (decides_deletion(config.name) || config.name == "offsets.retention.minutes")
        values[config.name][config.value.value_or("")].push_back(id);
    }
  }
  for (const auto& [name, text] : differences)
    findings.note("configs differ", printable(name), printable(text));
  for (const auto& [name, brokers_by_value] : values) {
    if (brokers_by_value.size() < 2 || differences.contains(name)) continue;
    std::string text;
    for (const auto& [value, brokers] : brokers_by_value)
      text += fmt::format("{} on broker {}; ", printable(value), list_of(brokers));
    findings.note("configs differ", name,
                  text + "a leader before version 0.5 applies its own value to all replicas");
  }
}

}  // namespace taffrail::admin
