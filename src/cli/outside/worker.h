// Each run has a process of its own, so that a failed CHECK in a broker is reported and leaves a
// journal. The worker gets its parent's command line, and a private directory for the run's
// specification and result. A byte on its standard input stops it. If that input ends, the parent
// has died, and the worker stops and removes the run's files itself.
#pragma once

#include <functional>

#include "cli/outside/journal_files.h"
#include "cli/outside/pump.h"

namespace taffrail::cli::outside {

struct WorkerOptions {
  /// Asked ten times a second, with LiveRun::progress() of a test. False stops the run.
  std::function<bool(Task&, const std::string& progress)> goes_on;
  /// Whether the journal of a run with this result is moved to `store`.
  std::function<bool(Status)> keeps_journal;
  JournalStore& store;
};

struct FinishedRun : PumpedRun {
  bool stopped = false;      ///< By WorkerOptions::goes_on.
  bool crashed = false;      ///< The worker left no result, and its journal has no end.
  std::string journal = {};  ///< Empty if it was not kept.
  Duration took = {};
};

/// The worker of `serve` shares our output. Errors: those of pump_run(); kCancelled if the worker
/// of a test was stopped.
Result<FinishedRun> run_in_worker(Task& task, Session& session, const RunSpec& spec,
                                  const WorkerOptions& options);

bool is_worker(const Host& host);
/// The body of a command for which is_worker() holds.
Result<ExitCode> work(Task& task, Session& session, const RunArguments& arguments);

}  // namespace taffrail::cli::outside
