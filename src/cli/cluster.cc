// taffrail cluster show. Exit status kUnhealthy: the brokers that answer know no controller.
#include <fmt/core.h>

#include "admin/presence.h"
#include "cli/commands.h"
#include "cli/with_cluster.h"

namespace taffrail::cli {
namespace {

Result<ExitCode> cluster_show(Task& task, Session& session) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const admin::Presence presence = TRY(admin::await_controller(task, cluster, deadline));
        const std::string missing = presence.missing_voters();
        TRY(session.out.say(task, fmt::format("cluster {}", printable(presence.cluster_id))));
        Table table{{"BROKER", "ADDRESS", "RACK", "CONTROLLER"}, {}};
        for (const client::BrokerHealth& health : presence.brokers)
          if (const client::BrokerView& broker = health.broker; health.alive)
            table.rows.push_back({int64_t{broker.id.value}, broker.at.text(),
                                  broker.rack ? Value(*broker.rack) : Value(),
                                  missing.empty() && broker.id == presence.controller});
        TRY(session.out.table(task, table));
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
  cluster.add("show", "Show the cluster's id, brokers and controller").runs(&cluster_show);
  add_cluster_health(cluster);
  add_cluster_config(cluster);
  add_cluster_moves(cluster);
}

}  // namespace taffrail::cli
