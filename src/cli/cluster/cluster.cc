// taffrail cluster show. Exit status kUnhealthy: the brokers that answer know no controller.
#include <fmt/core.h>

#include "admin/broker_figures.h"
#include "base/text/quantity.h"
#include "cli/commands.h"
#include "cli/with_cluster.h"

namespace taffrail::cli {
namespace {

std::vector<Value> figures_for_json(const admin::BrokerFigures& figures) {
  const auto& disk = figures.fullest_disk;
  return {value_or_null(figures.version), value_or_null(figures.leaders),
          value_or_null(figures.size_bytes), disk ? Value(disk->total_bytes) : Value(),
          disk ? Value(disk->free_bytes) : Value()};
}

std::vector<Value> figures_for_people(const admin::BrokerFigures& figures) {
  const std::string unknown = "unknown";
  const auto& disk = figures.fullest_disk;
  return {figures.version.value_or(unknown), figures.leaders ? Value(*figures.leaders) : unknown,
          figures.size_bytes ? size_text(*figures.size_bytes) : unknown,
          disk ? fmt::format("{}% of {}", disk->used_percent(), size_text(disk->total_bytes))
               : unknown};
}

Table table_of_brokers(const admin::Presence& presence, const admin::ClusterFigures& figures,
                       bool json) {
  Table table{{"BROKER", "ADDRESS", "RACK", "CONTROLLER", "VERSION", "LEADERS"}, {}};
  if (json)
    table.columns.insert(table.columns.end(),
                         {"SIZE BYTES", "DISK TOTAL BYTES", "DISK FREE BYTES", "CLUSTER ID"});
  else
    table.columns.insert(table.columns.end(), {"SIZE", "DISK USED"});
  const bool has_majority = presence.missing_voters().empty();
  for (const client::BrokerHealth& health : presence.brokers) {
    if (!health.alive) continue;
    const client::BrokerView& broker = health.broker;
    std::vector<Value>& row = table.rows.emplace_back();
    row = {int64_t{broker.id.value}, broker.at.text(), value_or_null(broker.rack),
           has_majority && broker.id == presence.controller};
    const admin::BrokerFigures& own = figures.brokers.at(broker.id);
    for (Value& value : json ? figures_for_json(own) : figures_for_people(own))
      row.push_back(std::move(value));
    if (json) row.emplace_back(presence.cluster_id);
  }
  return table;
}

Result<ExitCode> cluster_show(Task& task, Session& session) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const admin::Presence presence = TRY(admin::await_controller(task, cluster, deadline));
        const admin::ClusterFigures figures = TRY(admin::collect_figures(task, cluster, presence));
        TRY(session.out.say(task, fmt::format("cluster {}", printable(presence.cluster_id))));
        TRY(session.out.table(task, table_of_brokers(presence, figures, session.out.json())));
        for (const client::BrokerHealth& node : presence.controllers)
          TRY(session.out.say(
              task, fmt::format("node {} is a controller only{}", node.broker.id.value,
                                !node.alive                             ? ", and is away"
                                : node.broker.id == presence.controller ? ", and leads the metadata"
                                                                        : "")));
        for (const std::string& sentence : figures.missing)
          TRY(session.out.note(task, printable(sentence)));
        const std::string missing = presence.missing_voters();
        if (missing.empty() && presence.controller != kNoBroker) return ExitCode::kOk;
        TRY(session.out.note(
            task, missing.empty() ? "no controller: run `taffrail cluster health` to find the cause"
                                  : "no majority: " + missing));
        return ExitCode::kUnhealthy;
      });
}

}  // namespace

void add_cluster(Subcommand root) {
  const Subcommand cluster = root.add_group(
      "cluster", "Check the cluster, change its configs, and drain or remove brokers");
  cluster.add("show", "Show the cluster's id, and each broker's version, leaders and disk use")
      .runs(&cluster_show);
  add_cluster_health(cluster);
  add_cluster_config(cluster);
  add_cluster_balance(cluster);
  add_cluster_moves(cluster);
}

}  // namespace taffrail::cli
