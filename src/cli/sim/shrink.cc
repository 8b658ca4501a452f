// sim shrink: runs a failing scenario again and again, with less in it each time. Each run
// has a process of its own (single_run.h): a CHECK that fails ends that one only.
#include "sim/explore/shrink.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>

#include "cli/sim/commands.h"
#include "cli/sim/single_run.h"

namespace taffrail::cli {
namespace {

Result<ExitCode> shrink_scenario(Task& task, Session& session, const sim::Model& model,
                                 const RerunArguments& arguments) {
  Reruns reruns(task, session, model, arguments);
  sim::TrialPtr scenario = TRY(reruns.load());
  const std::optional<SimFailure> first = TRY(reruns.failure_of(*scenario));
  if (!first)
    return fail(Errc::kInvalid,
                fmt::format("{} does not fail: there is nothing to shrink", arguments.what));
  TRY(session.out.note(task, first->violation));
  const size_t faults = scenario->faults().size();
  std::string violation = first->violation;
  const Result<> done = sim::shrink(scenario, [&](const sim::Trial& smaller) -> Result<bool> {
    const std::optional<SimFailure> now = TRY(reruns.failure_of(smaller));
    if (!now || now->signature != first->signature) return false;
    violation = now->violation;
    TRY(session.out.note(task, fmt::format("{} of {} faults left after {} runs",
                                           smaller.faults().size(), faults, reruns.runs())));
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
  auto arguments = std::make_shared<RerunArguments>();
  add_rerun_arguments(*command, *arguments);
  command->callback([&chosen, &model, arguments] {
    chosen.winds_down = true;
    chosen.body = [&model, arguments](Task& task, Session& session) {
      return shrink_scenario(task, session, model, *arguments);
    };
  });
}

}  // namespace taffrail::cli
