// One run in this process: the pump keeps the simulated cluster in step with the real clock, writes
// its journal, and connects it to real sockets and programs.
#pragma once

#include "cli/outside/arguments.h"

namespace taffrail::cli::outside {

/// During a test, the pump prints a line with this prefix twice a second.
inline constexpr std::string_view kProgressMark = "progress: ";

struct PumpedRun {
  Outcome outcome;
  int32_t command_status = 0;  ///< The status of the last process that ended, as a shell has it.
};

/// Lasts until the run is over or Session::stop is set, and leaves no process. It fills in the
/// ports and the time of `spec`. Unless `arguments` name a file, the journal is written into
/// `directory`, which only this user may enter. Errors: kBusy for a port; those of files.
/// After a stop, the command of `serve` gets some time to exit, unless `abandoned` becomes true.
Result<PumpedRun> pump_run(Task& task, Session& session, const RunArguments& arguments,
                           RunSpec spec, const std::string& directory, const bool& abandoned);

inline std::string journal_in(const std::string& directory) { return directory + "/journal"; }

}  // namespace taffrail::cli::outside
