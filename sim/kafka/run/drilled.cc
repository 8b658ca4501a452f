// The drills of a scenario, each of which has a world of its own.
#include "sim/explore/story.h"
#include "sim/kafka/drills/drills.h"
#include "sim/kafka/drills/loss_drills.h"
#include "sim/kafka/drills/relay_drill.h"
#include "sim/kafka/drills/trash_drill.h"
#include "sim/kafka/run/run.h"

namespace taffrail::sim {

RunReport run_drills(const Scenario& scenario, const RunSettings& settings,
                     const RunOptions& options) {
  RunReport report;
  const auto run = [&](std::string_view setting,
                       const std::function<std::optional<Violation>(World&)>& drill) {
    if (!settings.on(setting) || report.violation) return;
    // A drill that fails is repeated, so that its notes take the place of the scenario's.
    for (const bool is_observed : {false, true}) {
      World world(scenario.seed, {}, options.stacks);
      world.set_replay_token(scenario.replay_command());
      if (is_observed) observe(world, options);
      if (auto violation = drill(world))
        report.violation = std::move(violation);
      else if (world.lateness)
        report.violation = world.lateness;
      report.events += world.events();
      if (!report.violation) return;
      read_world(world, report);
      if (options.time_line)
        report.time_line = time_line_of(world.trace(), report.violation, options.shown);
    }
  };
  run("end.drill", [&](World& world) {
    const auto drill = settings.get<Drill>("end.drill");
    report.reached[drill == Drill::kEmptySeeds    ? "emptied seeds"
                   : drill == Drill::kSlowReaders ? "slow readers"
                                                  : "restores"] = 1;
    return run_drill(drill, world);
  });
  run("end.trash_drill", [&](World& world) { return run_trash_drill(world, report.reached); });
  run("end.relay_drill", [&](World& world) {
    return run_relay_drill(settings.get<RelayDrill>("end.relay_drill"), world, report.reached);
  });
  run("end.loss_drill", [&](World& world) {
    report.reached["loss drills"] = 1;
    return run_loss_drill(settings.get<LossDrill>("end.loss_drill"), world, report.reached);
  });
  return report;
}

}  // namespace taffrail::sim
