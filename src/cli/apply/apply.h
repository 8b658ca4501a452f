// Applies a declared file, for `taffrail apply` and `taffrail up`.
#pragma once

#include <string>

#include "cli/base/session.h"

namespace taffrail::cli {

struct ApplyOptions {
  std::string path;           ///< "-" is standard input.
  std::string registry = {};  ///< As --registry.
  bool dry_run = false;
};

/// Prints the plan, and carries it out. It reports a mistake in the file itself, and then returns
/// kConfig without any change. It needs a stack of schema::kStackBytes.
Result<ExitCode> apply_file(Task& task, Session& session, const ApplyOptions& options);

}  // namespace taffrail::cli
