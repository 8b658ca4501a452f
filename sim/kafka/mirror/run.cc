// One run of a scenario with mirrors.
#include <algorithm>

#include "sim/kafka/mirror/operator.h"

namespace taffrail::sim {

void run_mirrors(World& world, const Scenario& scenario, const RunSettings& settings,
                 const RunOptions& options, RunReport& report) {
  mirrors::Sites sites(world, scenario, settings);
  mirrors::Programs programs(sites);
  mirrors::Operator person(sites, programs);
  sites.begin(KafkaFault::kMirror, [&](const Fault& step) { person.order(step); }, report);
  sites.spawn("sites/operator", [&](SiteClient& c) { (void)person.run(c); });
  sites.await_clients();
  for (const Site site : {kEast, kWest}) sites.judge_site(site);
  sites.judge.check_writes();
  report.sent = programs.sent();
  report.acked = sites.judge.acknowledged();
  report.commits = static_cast<uint64_t>(
      std::ranges::count_if(sites.judge.commits, &mirrors::Commit::is_acknowledged));
  report.asides = sites.judge.reached;
  sites.sum_up(options, report);
}

}  // namespace taffrail::sim
