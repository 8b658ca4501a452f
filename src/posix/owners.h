// The owners of files, for commands that root runs on behalf of a node's user. These calls block.
#pragma once

#include <string>

#include "base/result.h"

namespace taffrail::posix {

/// The name of the user who owns `path`, or "UID:GID" if it has none. Empty for root, and if there
/// is no such file.
std::string owner_of(const std::string& path);
/// Gives the file or directory itself to an owner that owner_of() has returned. Does nothing if
/// that is empty, or if this process is not root's. Errors: kInvalid for an unknown user; kIo.
Result<> give_to(const std::string& path, const std::string& owner);

}  // namespace taffrail::posix
