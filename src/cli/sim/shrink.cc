// sim shrink: prints the smallest scenario that it finds to fail as the given one does.
#include <fmt/core.h>

#include <CLI/CLI.hpp>

#include "cli/sim/commands.h"
#include "cli/sim/results.h"
#include "cli/sim/single_run.h"

namespace taffrail::cli {
namespace {

struct ShrinkArguments : RerunArguments {
  uint32_t runs = 0;  ///< 0: the default budget.
};

Result<ExitCode> shrink_scenario(Task& task, Session& session, const sim::Model& model,
                                 const ShrinkArguments& arguments) {
  Reruns reruns(task, session, model, arguments);
  const sim::TrialPtr scenario = TRY(reruns.load());
  const std::optional<SimFailure> first = TRY(reruns.failure_of(*scenario));
  if (!first)
    return fail(Errc::kInvalid,
                fmt::format("{} does not fail: there is nothing to shrink", arguments.what));
  TRY(session.out.note(task, printable_lines(first->violation)));
  size_t faults = scenario->faults().size();
  const auto report = [&](const sim::Trial& smaller) -> Result<> {
    if (smaller.faults().size() >= faults) return {};
    faults = smaller.faults().size();
    return session.out.note(task, fmt::format("{} of {} faults left after {} runs", faults,
                                              scenario->faults().size(), reruns.runs()));
  };
  const Shrunk shrunk = TRY(reruns.shrink(scenario, *first, arguments.runs, report));
  TRY(session.out.raw(task, shrunk.scenario->print()));
  if (shrunk.out_of_budget)
    TRY(session.out.note(
        task, fmt::format("stopped after {} runs; more --runs may find a smaller scenario",
                          reruns.runs())));
  TRY(session.out.note(task, (shrunk.interrupted ? "cut short; so far: " : "it still fails: ") +
                                 printable_lines(shrunk.failure.violation)));
  return shrunk.interrupted ? ExitCode::kInterrupted : ExitCode::kOk;
}

}  // namespace

void add_shrink(CLI::App& sim, Command& chosen, const sim::Model& model, const Journals* journals) {
  auto* command =
      sim.add_subcommand("shrink", "Print a smaller scenario that fails in the same way");
  auto arguments = std::make_shared<ShrinkArguments>();
  add_rerun_arguments(*command, *arguments);
  command
      ->add_option("--runs", arguments->runs,
                   "Stop after this many runs; default: as many as take about 30 seconds")
      ->check(CLI::Range(1u, 1'000'000u));
  command->callback([&chosen, &model, arguments, journals] {
    chosen.winds_down = true;
    chosen.body = [&model, arguments, journals](Task& task, Session& session) -> Result<ExitCode> {
      TRY(refuse_journal(task, session, journals, arguments->what));
      return shrink_scenario(task, session, model, *arguments);
    };
  });
}

}  // namespace taffrail::cli
