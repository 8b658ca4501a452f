// What `run` and `merge` share: result files, and the report of a campaign.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/base/session.h"
#include "sim/explore/campaign.h"

namespace taffrail::cli {

/// CampaignSetup::build for this program. Without a version it is a checksum of the program file.
Result<std::string> build_of(Task& task, Session& session, const sim::Model& model);

/// Errors, which name the file: as sim::parse_campaign(), kNotFound, kIo.
Result<sim::Campaign> read_results(Task& task, Session& session, const std::string& file);
Result<> write_results(Task& task, Session& session, const std::string& file,
                       std::string_view text);
/// Reports that `file` was written by another build than `build`, and returns the exit code.
Result<ExitCode> refuse_other_build(Task& task, Session& session, const std::string& file,
                                    const sim::Campaign& campaign, const std::string& build);

/// As printable(), but keeps the line ends between the last words of a process that crashed.
std::string printable_lines(std::string_view text);
/// "seed 7 failed: ...", and below it the command that replays the seed.
std::string failure_lines(const sim::KeptFailure& failure);
/// The failures that the campaign has kept, by signature.
std::vector<sim::KeptFailure> kept_failures(const sim::Campaign& campaign);

inline constexpr const char* kVerboseReportHelp = "Also list the counters of what the runs reached";

/// What only the command that ran the seeds knows.
struct RunFacts {
  uint64_t seeds = 0;  ///< Without those of the run that it resumed.
  Duration took{};
};

/// Prints the sums, and with JSON also `failures`. `cut_short` is only a field of the JSON.
/// Without `verbose` or JSON, ten lines at most are printed, and the counters are left out.
Result<> print_report(Task& task, Session& session, const sim::Model& model,
                      const sim::Campaign& campaign, const std::vector<sim::KeptFailure>& failures,
                      const std::optional<RunFacts>& facts, bool cut_short, bool verbose);
/// Names the failures that are tolerated, and returns the exit code for the others.
Result<ExitCode> judge_failures(Task& task, Session& session, const sim::Model& model,
                                const sim::Campaign& campaign, const sim::FailureClasses& fail_on);
/// Also names the rates that were missed, and returns the exit code for failures and rates.
Result<ExitCode> judge_campaign(Task& task, Session& session, const sim::Model& model,
                                const sim::Campaign& campaign,
                                const sim::FailureClasses& fail_on = {});

}  // namespace taffrail::cli
