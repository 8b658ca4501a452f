// At the end of a run, the operator follows the advice of `cluster health`.
#include <algorithm>

#include "admin/health/health.h"
#include "sim/kafka/operator/strays.h"
#include "sim/kafka/run/run.h"

namespace taffrail::sim {

// The repairer follows the advice about disks, and all other findings but strays have to end by
// themselves. The last reader and the oracles then show whether the advice has done harm.
void Run::follow_health() {
  if (!settings_.on("end.health") || unavailable_ || no_topic_) return;
  for (Wait wait(world_, "health", 60_s); check(); run_checked(500_ms)) {
    Result<admin::Health> health = fail(Errc::kUnavailable);
    operate([&](Task& task, client::Cluster& view) {
      health = admin::check_health(task, view, view.runtime().now() + 15_s);
    });
    std::vector<admin::Finding> problems =
        health ? health->findings.all
               : std::vector<admin::Finding>{{"check failed", "", health.error().text()}};
    // A raw client still plays a broker of another cluster.
    // The strays of lost metadata are the only copies, and have to stay.
    std::erase_if(problems, [&](const admin::Finding& found) {
      return !found.wrong || (found.what == "second cluster" && scenario_.raw_clients) ||
             (found.what == "stray logs" && losses().is_beyond_promise(kMetadataPartition));
    });
    if (problems.empty()) return;
    const admin::Finding& first = problems.front();
    const Violation left = violated(
        "useless-advice", "although its advice was followed, health reports \"{}\" for {}: {}",
        first.what, first.where, first.why);
    if (auto stuck = wait.see({left, problems.size()})) return blame(std::move(stuck));
    if (std::ranges::count(problems, "stray logs", &admin::Finding::what) > 0)
      operate(purge_strays);
  }
}

}  // namespace taffrail::sim
