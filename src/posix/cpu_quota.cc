#include "posix/cpu_quota.h"

#include <sched.h>

#include <algorithm>
#include <fstream>
#include <vector>

namespace taffrail::posix {
namespace {

// Each parent may have a limit. A container sees its own group as the root.
std::vector<std::string> groups_and_parents(const std::string& own) {
  std::vector<std::string> all;
  std::ifstream groups(own);
  for (std::string line; std::getline(groups, line);) {
    all.push_back(line.substr(std::min(line.find('/'), line.size())));
    while (!all.back().empty()) all.push_back(all.back().substr(0, all.back().rfind('/')));
  }
  return all;
}

}  // namespace

std::optional<uint32_t> cpu_quota(const std::string& own, const std::string& root) {
  std::optional<uint32_t> least;
  const auto note = [&](std::istream& quotas, std::istream& periods) {
    int64_t quota = 0;  // No limit is "max" or -1.
    int64_t period = 0;
    if (quotas >> quota && periods >> period && quota > 0 && period > 0)
      least =
          static_cast<uint32_t>(std::clamp<int64_t>(quota / period, 1, least.value_or(UINT32_MAX)));
  };
  for (const std::string& group : groups_and_parents(own)) {
    std::ifstream both(root + group + "/cpu.max");
    note(both, both);
    std::ifstream quota(root + "/cpu" + group + "/cpu.cfs_quota_us");
    std::ifstream period(root + "/cpu" + group + "/cpu.cfs_period_us");
    note(quota, period);
  }
  return least;
}

std::optional<uint64_t> memory_quota(const std::string& own, const std::string& root) {
  // No limit is "max", or in version 1 a number just below 2^63.
  constexpr uint64_t kUnlimited = uint64_t{1} << 62;
  uint64_t least = kUnlimited;
  for (const std::string& group : groups_and_parents(own))
    for (const std::string& path :
         {root + group + "/memory.max", root + "/memory" + group + "/memory.limit_in_bytes"}) {
      std::ifstream file(path);
      if (uint64_t bytes = 0; file >> bytes) least = std::min(least, bytes);
    }
  return least < kUnlimited ? std::optional(least) : std::nullopt;
}

bool has_cores_to_spare() {
  cpu_set_t allowed;
  CPU_ZERO(&allowed);
  return sched_getaffinity(0, sizeof allowed, &allowed) == 0 && CPU_COUNT(&allowed) >= 4 &&
         !cpu_quota("/proc/self/cgroup", "/sys/fs/cgroup");
}

}  // namespace taffrail::posix
