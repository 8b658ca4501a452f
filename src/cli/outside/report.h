// The results of `sim test` as text, JSON and JUnit's XML. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/outside/worker.h"

namespace taffrail::cli::outside {

struct PlannedRun {
  std::string name;
  std::vector<std::string> faults = {};  ///< A calm run has none.
};

struct ReportedRun : PlannedRun, FinishedRun {
  /// A failure that may depend on timing is tried again. These count the first run too.
  uint32_t attempts = 1;
  uint32_t failures = 0;
};

struct TestReport {
  std::string command;
  std::string calm;                  ///< What the calm runs do. It is empty if they are unusable.
  std::vector<std::string> remarks;  ///< About the plan, and failures that did not recur.
  uint64_t planned = 0;              ///< The runs with faults.
  std::map<uint64_t, ReportedRun> runs;  ///< By their position in the test.
  bool interrupted = false;

  /// The gravest status of any run, but 25 only if half of the planned runs have it.
  ExitCode status() const;
  std::string summary() const;
};

inline ExitCode exit_code_for(Status status) { return static_cast<ExitCode>(status); }
inline bool is_failure(Status status) {
  return status != Status::kOk && status != Status::kNotStruck;
}
/// The field `result` of the JSON.
std::string_view result_name(Status status);

// Each line of these texts ends with a newline.
/// The run's line in the table, with its name in a column of `width`.
std::string row_of(const ReportedRun& run, size_t width);
/// The explanation, and the last output of the run's programs.
std::string details_of(const Outcome& outcome, size_t damage_max = SIZE_MAX);
/// The commands that repeat and examine a run.
std::string next_steps(const ReportedRun& run);
/// The remarks of all runs, and the summary.
std::string closing_lines(const TestReport& report);
std::string report_as_json(const TestReport& report);
std::string report_as_junit(const TestReport& report);
/// Whether report_as_junit() has written `text`.
bool is_junit_report(std::string_view text);

}  // namespace taffrail::cli::outside
