// taffrail cluster health --watch: looks again and again.
#pragma once

#include "cli/command.h"

namespace taffrail::cli {

struct WatchHealth {
  bool watch = false;          ///< Until it is interrupted.
  bool until_healthy = false;  ///< Until nothing is wrong.
};

/// Prints cluster_health() with the time whenever it changes. Returns the last result.
Result<ExitCode> watch_health(Task& task, Session& session, const WatchHealth& options);

}  // namespace taffrail::cli
