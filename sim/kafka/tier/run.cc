// One run of a scenario with an object store.
#include <algorithm>

#include "sim/explore/story.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/drills/drills.h"
#include "sim/kafka/tier/operator.h"
#include "sim/kafka/topic_names.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim {
namespace tiers {
namespace {

// Each cluster numbers its brokers from 1.
void blame_site(Sites& sites, Site site, std::optional<Violation> violation) {
  if (!violation) return;
  Violation found = completed(*std::move(violation));
  found.text.insert(0, fmt::format("at {}, ", name_of(site)));
  sites.judge.blame(std::move(found));
}

bool advance(Sites& sites) {
  sites.world.run_for(50_ms);
  for (const Site site : {kEast, kWest})
    if (sites.is_checked(site)) blame_site(sites, site, sites.inside(site).check_now());
  if (!sites.nemesis().healed()) return !sites.world.failure();
  sites.replace_disks();
  // A damaged broker may report a loss of metadata, which an operator has to confirm.
  for (const Site site : {kEast, kWest}) resume_retention(sites.cluster(site));
  return !sites.world.failure();
}

// Waits for the clients first.
void judge_site(Sites& sites, Site site) {
  Wait clients(sites.world, "two sites", 5_min, Instant{} + sites.scenario.length);
  while (sites.has_clients() && advance(sites))
    if (auto stuck = clients.see({"the clients of the two sites did not end"}))
      sites.judge.blame(*std::move(stuck));
  if (sites.world.failure()) return;
  Wait wait(sites.world, "site", 60_s);
  while (std::optional<Missing> missing = sites.cluster(site).unsettled()) {
    blame_site(sites, site, wait.see(*std::move(missing)));
    if (!advance(sites)) break;
  }
  if (sites.world.failure() || !sites.is_checked(site)) return;
  const auto refuses = [&](uint32_t broker) { return sites.refuses_start(site, broker); };
  for (const Violation& found : sites.inside(site).check_settled(sites.damaged(site), refuses))
    blame_site(sites, site, found);
}

void sum_up(Sites& sites, const RunOptions& options, RunReport& report) {
  World& world = sites.world;
  report.violation = world.failure() ? world.failure() : world.lateness;
  if (report.violation && !report.violation->at) report.violation->at = world.now();
  for (const Commit& commit : sites.judge.commits)
    if (commit.acknowledged != Instant::never()) ++report.commits;
  report.asides = sites.judge.reached;
  for (const Site site : {kEast, kWest}) {
    report.elections += sites.inside(site).elections();
    report.truncations += sites.inside(site).truncations();
    report.repairs += sites.inside(site).repairs();
    for (uint32_t i = 0; i < sites.cluster(site).broker_count(); ++i)
      report.recoveries += world.incarnation(sites.cluster(site).broker(i)) - 1;
  }
  for (const FaultSyntax& row : fault_kinds())
    if (const uint64_t n = sites.nemesis().took_effect(row.kind))
      report.faults[std::string(row.name)] = n;
  for (const Stop& stop : world.stops())
    report.stops.push_back(fmt::format("{}: {}", world.name(stop.node), stop.why));
  const TopicNames east(sites.cluster(kEast));
  const TopicNames west(sites.cluster(kWest));
  if (options.time_line)
    report.time_line = time_line_of(
        world.trace(), report.violation, options.shown,
        [&](const std::string& text) { return west.replace_ids(east.replace_ids(text)); });
  if (!report.violation || (options.recording != nullptr && !options.time_line)) return;
  east.replace_ids(*report.violation);
  west.replace_ids(*report.violation);
}

}  // namespace
}  // namespace tiers

void run_tiers(World& world, const Scenario& scenario, const RunSettings& settings,
               const RunOptions& options, RunReport& report) {
  tiers::Sites sites(world, scenario, settings);
  tiers::Programs programs(sites);
  tiers::Operator person(sites, programs);
  Nemesis& nemesis = sites.nemesis();
  nemesis.on_trigger = [&](const Fault& fault) { report.struck.push_back(fault.id); };
  nemesis.on_model_fault = [&](const Fault& fault) {
    fault.kind == KafkaFault::kTier ? person.order(fault) : sites.strike(fault);
  };
  nemesis.release();
  sites.spawn("sites/operator", [&](tiers::Client& c) { (void)person.run(c); });
  tiers::judge_site(sites, tiers::kEast);
  for (const auto& [id, backup] : sites.judge.backups) sites.judge.check_commits(backup);
  if (!world.failure()) {
    sites.destroy_east();
    sites.spawn("sites/operator",
                [&](tiers::Client& c) { (void)person.read_site(c, tiers::kWest); });
    tiers::judge_site(sites, tiers::kWest);
  }
  report.acked = programs.acknowledged();
  report.sent = programs.sent();
  tiers::sum_up(sites, options, report);
}

}  // namespace taffrail::sim
