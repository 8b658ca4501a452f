// taffrail cluster show. Exit status kUnhealthy: the brokers that answer know no controller.
#include <fmt/core.h>

#include "admin/presence.h"
#include "cli/commands.h"

namespace taffrail::cli {
namespace {

// An ordinary election is waited for.
Result<admin::Presence> await_controller(Task& task, client::Cluster& cluster, Instant deadline) {
  const Instant give_up = cluster.runtime().now() + (deadline - cluster.runtime().now()) / 3;
  for (;;) {
    admin::Presence presence = TRY(admin::find_presence(task, cluster, deadline));
    if (presence.controller != kNoBroker || !presence.missing_voters().empty() ||
        cluster.runtime().now() >= give_up)
      return presence;
    TRY(cluster.runtime().sleep_for(task, 100_ms));
  }
}

}  // namespace

Result<ExitCode> cluster_show(Task& task, Session& session) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const admin::Presence presence = TRY(await_controller(task, cluster, deadline));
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

}  // namespace taffrail::cli
