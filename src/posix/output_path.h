// The file that a write by rename would replace.
#pragma once

#include <string>

#include "base/result.h"

namespace taffrail::posix {

/// Returns the absolute path of the regular file that `path` names or would create, with symbolic
/// links resolved. It blocks the thread. Errors: kInvalid for a device, a FIFO, a directory or a
/// link without a target; kNotFound if the directory does not exist; kIo.
Result<std::string> resolve_output_path(const std::string& path);

/// Deletes the regular file `path`. A symbolic link stays, and its file is emptied. Anything else
/// is left alone. It blocks the thread. Errors: kIo.
Result<> withdraw_output(const std::string& path);

}  // namespace taffrail::posix
