// The question before a change of configs that deletes records.
#pragma once

#include <string>

#include "cli/command.h"

namespace taffrail::cli {

inline constexpr const char* kRetentionYesHelp = "Do not ask before a change that deletes records";

/// Shows `preview` (admin/retention_preview.h). It asks a person at a terminal, unless `yes` is
/// set, and otherwise only warns. Returns a new deadline for the command, because counting and
/// answering take time. Errors: kRefused unless the answer is yes; kCancelled.
Result<Instant> confirm_retention(Task& task, Session& session, const Result<std::string>& preview,
                                  bool yes);

}  // namespace taffrail::cli
