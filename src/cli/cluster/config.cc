// taffrail cluster config: shows and changes the dynamic configs of brokers.
#include "admin/retention_preview.h"
#include "cli/access/refusals.h"
#include "cli/cluster/given_configs.h"
#include "cli/cluster/loss_question.h"
#include "cli/commands.h"
#include "cli/with_cluster.h"
#include "client/admin/cluster_admin.h"

namespace taffrail::cli {
namespace {

struct ClusterConfig {
  std::optional<int32_t> broker;    ///< Absent: what all brokers share.
  std::vector<std::string> set;     ///< "key=value".
  std::vector<std::string> remove;  ///< "key".
  bool all = false;                 ///< Include defaults.
  bool yes = false;
};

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

Result<ExitCode> cluster_config(Task& task, Session& session, const ClusterConfig& options) {
  const ConfigChanges changes = TRY(read_config_changes(options.set, options.remove));
  std::optional<BrokerId> broker;
  if (options.broker) broker = BrokerId(*options.broker);
  return with_cluster(
      task, session,
      needs_on_cluster(changes.empty() ? security::Operation::kDescribeConfigs
                                       : security::Operation::kAlterConfigs),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::ClusterAdmin admin(cluster);
        if (!changes.empty()) {
          TRY(cluster.connect_any(task, deadline));
          const auto loss = [&] {
            return admin::preview_broker_change(task, cluster, broker, changes);
          };
          deadline = TRY(confirm_retention(task, session, loss, options.yes));
          TRY(admin.alter_configs(task, broker, changes, deadline));
        }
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

}  // namespace

void add_cluster_config(Subcommand cluster) {
  const Subcommand c = cluster.add("config", "Show and change the configs of running brokers");
  ClusterConfig& o = c.runs(&cluster_config);
  c.option("--broker", o.broker, "Broker id (default: all brokers)");
  c.option("-C,--config", o.set, kSetConfigHelp);
  c.option("--default", o.remove, kResetConfigHelp);
  c.flag("--yes", o.yes, kRetentionYesHelp);
  c.flag("--all", o.all, "Also show defaults and values from the broker's file");
}

}  // namespace taffrail::cli
