// The share of the processors that a container or a service is limited to.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace taffrail::posix {

/// In whole cores, at least one; nothing if there is no limit. `own` is /proc/self/cgroup, and
/// `root` is /sys/fs/cgroup, of either version.
std::optional<uint32_t> cpu_quota(const std::string& own, const std::string& root);

}  // namespace taffrail::posix
