// Starting and following child processes.
#pragma once

#include <memory>

#include "posix/loop.h"
#include "runtime/host.h"

namespace taffrail::posix {

/// A child that is this program and has this variable is resumed when its parent ends. Even if it
/// was paused, it can then notice the end of its input, and stop in order.
inline constexpr const char* kResumeVariable = "TAFFRAIL_RESUME_WITHOUT_PARENT";

/// May block for as long as the kernel needs to load a program. Errors: kNotFound, kIo.
Result<std::unique_ptr<Process>> start_process(Loop& loop, const ProcessOptions& options);

/// If the parent asked for it (ProcessOptions::ends_with_us): from now on the system kills it when
/// its parent goes. Called from the thread that lives as long as the process.
void end_with_parent_if_asked();

}  // namespace taffrail::posix
