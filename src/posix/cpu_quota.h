// The share of the processors, and the memory, that a container or a service is limited to.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace taffrail::posix {

/// In whole cores, at least one; nothing if there is no limit. `own` is /proc/self/cgroup, and
/// `root` is /sys/fs/cgroup, of either version.
std::optional<uint32_t> cpu_quota(const std::string& own, const std::string& root);
/// Whether the process may run on four cores or more, without a quota that idle polling would use
/// up.
bool has_cores_to_spare();
/// In bytes, likewise.
std::optional<uint64_t> memory_quota(const std::string& own, const std::string& root);

}  // namespace taffrail::posix
