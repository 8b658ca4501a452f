// sim shrink: runs a failing scenario again and again, with less in it each time. Each run
// has a process of its own (workers.h): a CHECK that fails ends that one only.
#include "sim/explore/shrink.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>

#include "cli/sim/commands.h"
#include "cli/sim/workers.h"
#include "runtime/host.h"

namespace taffrail::cli {
namespace {

struct ShrinkArguments {
  std::string what;
  std::string plant;
  uint32_t seed_limit_s = 300;
};

/// What a run failed with; nothing if it did not.
Result<std::optional<SimFailure>> failure_of(Task& task, Session& session, const sim::Model& model,
                                             const ShrinkArguments& arguments,
                                             const sim::Trial& scenario) {
  std::vector<std::string> command{"replay", scenario.print()};
  if (!arguments.plant.empty()) command.push_back("--plant=" + arguments.plant);
  std::optional<SimFailure> told;
  std::optional<SimFailure> died = TRY(run_sim_process(
      task, session, model, command, Duration::from_ms(arguments.seed_limit_s * 1000LL),
      [&](const sim::RunSummary& run) {
        if (!run.violation.empty()) told = SimFailure{run.signature, run.violation};
      }));
  return told ? told : died;
}

Result<ExitCode> shrink_scenario(Task& task, Session& session, const sim::Model& model,
                                 const ShrinkArguments& arguments) {
  TRY(choose_plant(task, session.host, arguments.plant));
  if (session.host.executable().empty())
    return fail(Errc::kUnsupported, "the system does not say where this program is");
  sim::TrialPtr scenario = TRY(load_scenario(task, session, model, arguments.what));
  const std::optional<SimFailure> first =
      TRY(failure_of(task, session, model, arguments, *scenario));
  if (!first)
    return fail(Errc::kInvalid,
                fmt::format("{} does not fail: there is nothing to shrink", arguments.what));
  TRY(session.out.note(task, first->violation));
  const size_t faults = scenario->faults().size();
  size_t runs = 1;
  std::string violation = first->violation;
  const Result<> done = sim::shrink(scenario, [&](const sim::Trial& smaller) -> Result<bool> {
    ++runs;
    const std::optional<SimFailure> now = TRY(failure_of(task, session, model, arguments, smaller));
    if (!now || now->signature != first->signature) return false;
    violation = now->violation;
    TRY(session.out.note(task, fmt::format("{} of {} faults left after {} runs",
                                           smaller.faults().size(), faults, runs)));
    return true;
  });
  const bool cut_short = !done && session.stop.is_set();
  if (!done && !cut_short) return std::unexpected(done.error());
  TRY(session.out.raw(task, scenario->print()));
  TRY(session.out.note(
      task,
      fmt::format("{}{}", cut_short ? "cut short; so far: " : "it still fails: ", violation)));
  return cut_short ? ExitCode::kInterrupted : ExitCode::kOk;
}

}  // namespace

void add_shrink(CLI::App& sim, Command& chosen, const sim::Model& model) {
  auto* command =
      sim.add_subcommand("shrink", "Print a smaller scenario that fails in the same way");
  auto arguments = std::make_shared<ShrinkArguments>();
  add_scenario_argument(*command, arguments->what);
  add_plant_option(*command, arguments->plant);
  add_seed_limit_option(*command, arguments->seed_limit_s);
  command->callback([&chosen, &model, arguments] {
    chosen.winds_down = true;
    chosen.body = [&model, arguments](Task& task, Session& session) {
      return shrink_scenario(task, session, model, *arguments);
    };
  });
}

}  // namespace taffrail::cli
