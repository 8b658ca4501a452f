// Finds the processes that run a program, through /proc.
#pragma once

#include <string>
#include <vector>

#include "runtime/host.h"

namespace taffrail::posix {

/// The processes that were started from the file `program`, an absolute path, sorted by pid. A
/// process counts even if the file has been replaced since. Blocks.
std::vector<Instance> find_instances(const std::string& program);

}  // namespace taffrail::posix
