// One run of a scenario with backups.
#include "sim/kafka/tier/operator.h"

namespace taffrail::sim {

void run_tiers(World& world, const Scenario& scenario, const RunSettings& settings,
               const RunOptions& options, RunReport& report) {
  tiers::Sites sites(world, scenario, settings);
  tiers::Programs programs(sites);
  tiers::Operator person(sites, programs);
  sites.begin(KafkaFault::kTier, [&](const Fault& step) { person.order(step); }, report);
  sites.spawn("sites/operator", [&](SiteClient& c) { (void)person.run(c); });
  sites.await_clients();
  sites.judge_site(kEast);
  for (const auto& [id, backup] : sites.judge.backups) sites.judge.check_commits(backup);
  if (!world.failure()) {
    sites.destroy_east();
    sites.spawn("sites/operator", [&](SiteClient& c) { (void)person.read_site(c, kWest); });
    sites.await_clients();
    sites.judge_site(kWest);
  }
  report.acked = programs.acknowledged();
  report.sent = programs.sent();
  for (const tiers::Commit& commit : sites.judge.commits)
    if (commit.acknowledged != Instant::never()) ++report.commits;
  report.asides = sites.judge.reached;
  sites.sum_up(options, report);
}

}  // namespace taffrail::sim
