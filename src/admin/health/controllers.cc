// Findings about the nodes that are controllers only.
#include <fmt/core.h>

#include "admin/health/checks.h"

namespace taffrail::admin {

void check_controllers(const Presence& presence, Findings& findings) {
  for (const client::BrokerHealth& health : presence.controllers) {
    const std::string name = fmt::format("controller {}", health.broker.id.value);
    if (!health.alive)
      findings.bad(
          "controller away", name,
          fmt::format("the brokers have not heard from it recently: start or reconnect it{}",
                      presence.missing_voters().empty() ? ", or decommission it" : ""));
    for (const client::ReplicaTrouble& trouble : health.troubles)
      findings.bad(finding_of(trouble), fmt::format("{} on {}", trouble.of.text(), name),
                   trouble.what);
    for (const auto& notice : health.notices)
      findings.all.push_back({notice.what, name, notice.why, notice.is_problem});
    if (health.retire == "replicas")
      findings.note("leaving", name,
                    fmt::format("it leaves the cluster when it no longer votes; `cluster "
                                "decommission {} --undo` cancels this",
                                health.broker.id.value));
  }
}

}  // namespace taffrail::admin
