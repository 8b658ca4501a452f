// taffrail cluster health | safe-to-restart | config. Exit status kUnhealthy: something is wrong,
// or would be.
#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "admin/health.h"
#include "admin/restart.h"
#include "cli/commands.h"
#include "cli/given_configs.h"
#include "cli/words.h"
#include "client/cluster_admin.h"
#include "controller/setting_keys.h"
#include "protocol/describe_cluster.h"

namespace taffrail::cli {
namespace {

using admin::Finding;
using admin::Findings;

/// Merges identical findings about a topic's partitions into one line.
std::vector<Finding> by_topic(const std::vector<Finding>& all) {
  std::vector<Finding> lines;
  std::map<std::pair<std::string, std::string>, std::pair<size_t, size_t>> seen;
  for (const Finding& one : all) {
    const auto [place, fresh] = seen.try_emplace({one.what, one.of}, lines.size(), 0);
    if (fresh || one.of.empty()) {
      lines.push_back(one);
      continue;
    }
    ++place->second.second;
  }
  for (const auto& [key, place] : seen)
    if (const auto& [line, more] = place; more > 0)
      lines[line].where += fmt::format(" and {} more", more);
  return lines;
}

/// Prints the findings, and returns the number of problems among the printed lines.
Result<size_t> print_findings(Task& task, Session& session, const Findings& findings) {
  const std::vector<Finding> lines = session.out.json() ? findings.all : by_topic(findings.all);
  Table table{{"WHAT", "WHERE", "WHY"}, {}};
  for (const Finding& line : lines) table.rows.push_back({line.what, line.where, line.why});
  if (!lines.empty() || session.out.json()) TRY(session.out.table(task, table));
  return static_cast<size_t>(std::ranges::count(lines, true, &Finding::wrong));
}

using ClusterAnswer = protocol::DescribeClusterResponse;

// Clusters may have been formatted with the same id, so a common broker is required too.
bool is_same_cluster(const ClusterAnswer& a, const ClusterAnswer& b) {
  constexpr auto kId = &ClusterAnswer::Broker::broker_id;
  return a.cluster_id == b.cluster_id &&
         std::ranges::find_first_of(a.brokers, b.brokers, {}, kId, kId) != a.brokers.end();
}

/// Any one of the bootstrap addresses decides which cluster a command reaches. This is a note,
/// because that cluster may be well. Addresses that do not answer within a second are left out.
void look_at_bootstrap(Task& task, client::Cluster& cluster, Findings& findings) {
  const std::vector<Endpoint>& addresses = cluster.options().bootstrap;
  if (addresses.size() < 2) return;
  Runtime& runtime = cluster.runtime();
  const Instant deadline = runtime.now() + 1_s;
  std::vector<std::optional<ClusterAnswer>> answers(addresses.size());
  Scope asking;
  for (size_t i = 0; i < addresses.size(); ++i)
    runtime.spawn(asking, "health/bootstrap", [&, i](Task& t) {
      const auto connection = client::KafkaConnection::dial(t, runtime, addresses[i],
                                                            cluster.options().connection, deadline);
      if (!connection) return;
      protocol::DescribeClusterRequest request;
      request.include_fenced_brokers = true;
      auto answer = (*connection)->call(t, request, deadline);
      if (answer && !answer->brokers.empty()) answers[i] = *std::move(answer);
      (*connection)->close(t);
    });
  asking.join(task);
  std::vector<ClusterAnswer> clusters;
  std::vector<std::string> named;
  for (size_t i = 0; i < addresses.size(); ++i) {
    const auto is_same = [&](const auto& other) { return is_same_cluster(*answers[i], other); };
    if (!answers[i] || std::ranges::any_of(clusters, is_same)) continue;
    clusters.push_back(*answers[i]);
    named.push_back(printable(addresses[i].text()));
  }
  if (clusters.size() > 1)
    findings.note("different clusters", "bootstrap addresses",
                  fmt::format("{} belong to different clusters, and this report covers only one of "
                              "them. If they are meant to be one, check the seeds of their nodes",
                              fmt::join(named, " and ")));
}

}  // namespace

Result<ExitCode> cluster_health(Task& task, Session& session) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        admin::Health health = TRY(admin::check_health(task, cluster, deadline));
        look_at_bootstrap(task, cluster, health.findings);
        const size_t wrong = TRY(print_findings(task, session, health.findings));
        if (wrong > 0) {
          TRY(session.out.note(
              task, wrong == 1 ? "1 problem found" : fmt::format("{} problems found", wrong)));
          return ExitCode::kUnhealthy;
        }
        TRY(session.out.say(task, fmt::format("healthy: {}, {}", count_of(health.brokers, "broker"),
                                              count_of(health.partitions, "partition"))));
        return ExitCode::kOk;
      });
}

Result<ExitCode> cluster_safe_to_restart(Task& task, Session& session, const int32_t& broker) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const Findings findings =
            TRY(admin::check_restart(task, cluster, BrokerId(broker), deadline));
        if (TRY(print_findings(task, session, findings)) > 0) {
          TRY(session.out.note(task,
                               fmt::format("broker {} cannot be restarted safely now", broker)));
          return ExitCode::kUnhealthy;
        }
        TRY(session.out.say(
            task,
            fmt::format("broker {} can be restarted: enough other brokers hold all of its data",
                        broker)));
        return ExitCode::kOk;
      });
}

namespace {

std::string_view source_name(protocol::ConfigSource source) {
  using protocol::ConfigSource;
  switch (source) {
    case ConfigSource::kDynamicBrokerConfig:
      return "set for this broker";
    case ConfigSource::kDynamicDefaultBrokerConfig:
      return "set for all brokers";
    case ConfigSource::kStaticBrokerConfig:
      return "its configuration";
    default:
      return "default";
  }
}

/// Only a single broker reports defaults and its own file, so the controller stands for all.
Result<std::vector<client::ConfigEntry>> configs_in_force(Task& task, client::Cluster& cluster,
                                                          std::optional<BrokerId> broker,
                                                          Instant deadline) {
  if (!broker) broker = TRY(client::Admin(cluster).describe_cluster(task, deadline)).controller;
  return client::ClusterAdmin(cluster).configs(task, broker, deadline);
}

}  // namespace

Result<ExitCode> cluster_config(Task& task, Session& session, const ClusterConfig& options) {
  const ConfigChanges changes = TRY(read_config_changes(options.set, options.remove));
  std::optional<BrokerId> broker;
  if (options.broker) broker = BrokerId(*options.broker);
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::ClusterAdmin admin(cluster);
        if (!changes.empty()) TRY(admin.alter_configs(task, broker, changes, deadline));
        TRY(note_idle_configs(task, session, changes));
        TRY(note_retention_below_segment(task, session, changes, "log.", [&] {
          return configs_in_force(task, cluster, broker, deadline);
        }));
        Table table{{"CONFIG", "VALUE", "FROM"}, {}};
        for (const auto& config : TRY(admin.configs(task, broker, deadline))) {
          const bool set = config.source == protocol::ConfigSource::kDynamicBrokerConfig ||
                           config.source == protocol::ConfigSource::kDynamicDefaultBrokerConfig;
          if (!set && !options.all) continue;
          table.rows.push_back({config.name,
                                config.value ? Value(printable(*config.value)) : Value(),
                                std::string(source_name(config.source))});
        }
        if (table.rows.empty() && !session.out.json()) {
          TRY(session.out.note(
              task, options.broker
                        ? "no config is set for this broker; --all also shows the defaults"
                        : "no config is set for all brokers; --broker ID --all shows the configs "
                          "in effect on one broker"));
          return ExitCode::kOk;
        }
        TRY(session.out.table(task, table));
        return ExitCode::kOk;
      });
}

}  // namespace taffrail::cli
