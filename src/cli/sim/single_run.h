// Single runs in processes of their own, so that a failed CHECK or a crash ends only that run.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/sim/commands.h"
#include "cli/sim/workers.h"
#include "sim/explore/recording_text.h"

namespace taffrail::cli {

/// The arguments of every command that runs one scenario again and again.
struct RerunArguments {
  std::string what;
  std::string plant;
  uint32_t seed_limit_s = 300;
};
void add_rerun_arguments(CLI::App& command, RerunArguments& arguments);

struct Shrunk {
  sim::TrialPtr scenario;  ///< The smallest that was seen to fail.
  SimFailure failure;      ///< How it fails.
  bool out_of_budget = false;
  bool interrupted = false;  ///< By Session::stop.
};

/// Errors of all calls: those of run_sim_process().
class Reruns {
 public:
  /// All four outlive this.
  Reruns(Task& task, Session& session, const sim::Model& model, const RerunArguments& arguments)
      : task_(task), session_(session), model_(model), arguments_(arguments) {}

  /// The scenario of the arguments. Errors: also those of choose_plant() and load_scenario().
  Result<sim::TrialPtr> load() const;
  /// Returns nothing if the run does not fail.
  Result<std::optional<SimFailure>> failure_of(const sim::Trial& scenario);
  /// Later calls of failure_of() seek this failure. If it is one of liveness, their runs end as
  /// soon as a wait is overdue.
  void seek(const SimFailure& failure);
  /// The run's notes, with their aliases resolved. A run that died has a violation, too.
  Result<sim::RecordedRun> record(const sim::Trial& scenario);
  /// Shrinks a scenario that fails with `failure`, until failure_of() has been called `runs_max`
  /// times. With 0 the budget is about 30 seconds of one core. `on_smaller` is told of each step.
  Result<Shrunk> shrink(sim::TrialPtr scenario, const SimFailure& failure, uint64_t runs_max = 0,
                        const std::function<Result<>(const sim::Trial&)>& on_smaller = nullptr);

  /// The calls of failure_of() so far.
  uint64_t runs() const { return runs_; }

 private:
  Result<std::optional<SimFailure>> run(std::string command, const sim::Trial& scenario,
                                        const std::function<bool(std::string_view)>& take_line);

  Task& task_;
  Session& session_;
  const sim::Model& model_;
  const RerunArguments& arguments_;
  bool ends_when_overdue_ = false;
  uint64_t runs_ = 0;
  uint64_t work_ = 0;  ///< What those runs have cost, in events.
  /// A process that dies does not report its events, so it counts as the last process that did.
  uint64_t last_events_ = 50'000;
};

/// The other side of Reruns::record(): runs the scenario here, and writes its notes to stdout.
ExitCode write_notes_of(const sim::Trial& scenario, bool ends_when_overdue);

}  // namespace taffrail::cli
