// The program of `./dev run` leaves out the simulator and the benchmarks. The commands that need
// them build them at first use, in the source tree that the program lies in.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/subcommand.h"

namespace taffrail::cli {

/// Whether the program `path` exists in `folder`, which ends with a slash. Errors: kRefused if that
/// is a folder such as /tmp, and another user has put the program there.
Result<bool> has_companion(Task& task, Host& host, const std::string& folder,
                           const std::string& path);

/// The path of the script `dev`, if this program is build/release/taffrail of a source tree.
Result<std::optional<std::string>> dev_script(Task& task, Host& host);

/// Runs `dev build` for `targets`, which may replace this program's file. `part` names what is
/// missing, such as "the simulator". Errors: kUnsupported if the build fails.
Result<> build_missing(Task& task, Host& host, const std::string& dev, std::string_view part,
                       const std::vector<std::string>& targets);

/// Runs a program on this one's terminal, so that Ctrl-C reaches it too, and returns its exit code.
/// A program that a signal ends gives ExitCode::kFailed.
Result<ExitCode> run_to_end(Task& task, Host& host, std::vector<std::string> command);

}  // namespace taffrail::cli
