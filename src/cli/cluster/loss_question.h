// The question before a change that deletes records or their copies.
#pragma once

#include <functional>

#include "admin/retention_preview.h"
#include "cli/command.h"

namespace taffrail::cli {

inline constexpr const char* kRetentionYesHelp = "Do not ask before a change that deletes records";

using LossPreview = std::function<Result<admin::PreviewedLoss>()>;

/// Announces the loss, and returns whether to go on. It asks a person at a terminal, unless `yes`
/// is set, and otherwise only warns. An answer may take hours, so it then previews the loss again.
/// Errors: kRefused if that concerns a further topic, even of the same name; those of `preview`.
Result<bool> accepts_loss(Task& task, Host& host, const LossPreview& preview, bool yes);

/// The same for a change of retention, where a failed preview counts as a loss. Returns a new
/// deadline for the command, because counting and answering take time. Errors: kRefused unless the
/// answer is yes; kCancelled.
Result<Instant> confirm_retention(Task& task, Session& session, const LossPreview& preview,
                                  bool yes);

}  // namespace taffrail::cli
