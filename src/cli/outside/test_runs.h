// The course of `sim test`: two calm runs, and then the runs with faults.
#pragma once

#include <optional>

#include "cli/outside/report.h"
#include "cli/sim/commands.h"

namespace taffrail::cli::outside {

struct TestOptions {
  std::optional<NumberRange> seeds;
  uint32_t repeat = 1;
  uint32_t jobs = 0;  ///< 0: several, if two calm runs of the application can go side by side.
  bool names_own_directory = false;  ///< Its commands keep their state in TAFFRAIL_SIM_DIR.
  bool keep_going = false;
  std::string journals = kJournalDirectory;
  bool keep_journals = false;
};

/// Prints each result as it comes, unless the format is JSON, and shows progress on a terminal.
/// The faults of `spec`, if it has any, replace the plan. Errors: those of run_in_worker().
Result<TestReport> run_test(Task& task, Session& session, RunSpec spec, const TestOptions& options);

}  // namespace taffrail::cli::outside
