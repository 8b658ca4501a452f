// A command that winds down after Ctrl-C, and does not go on waiting.
#pragma once

#include <functional>
#include <string>

#include "cli/command.h"

namespace taffrail::cli {

/// Runs `body` in a fiber of its own. After the first Ctrl-C it has a second to come to an end by
/// itself, and is cancelled then, wherever it waits. `waits_for` is asked now and then what that
/// is: words for people, told when they are new, or nothing.
///
/// The error of `body`, but for a kCancelled that Ctrl-C brought.
Result<> until_stopped(Task& task, Session& session, const std::function<Result<>(Task&)>& body,
                       const std::function<std::string()>& waits_for);

/// Sets Session::stop when standard input ends, as it does with the process that started this one.
void stop_at_end_of_input(Task& task, Session& session);

}  // namespace taffrail::cli
