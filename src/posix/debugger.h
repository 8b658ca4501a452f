// Hands the process to the debugger that runs it.
#pragma once

namespace taffrail::posix {

/// Whether a debugger is attached. It blocks the thread.
bool is_debugged();
/// Raises SIGTRAP, which ends a process that is not debugged.
void stop_in_debugger();

}  // namespace taffrail::posix
