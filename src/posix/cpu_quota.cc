#include "posix/cpu_quota.h"

#include <algorithm>
#include <fstream>

namespace taffrail::posix {

std::optional<uint32_t> cpu_quota(const std::string& own, const std::string& root) {
  std::optional<uint32_t> least;
  const auto note = [&](std::istream& quotas, std::istream& periods) {
    int64_t quota = 0;  // No limit is "max" or -1.
    int64_t period = 0;
    if (quotas >> quota && periods >> period && quota > 0 && period > 0)
      least =
          static_cast<uint32_t>(std::clamp<int64_t>(quota / period, 1, least.value_or(UINT32_MAX)));
  };
  std::ifstream groups(own);
  for (std::string line; std::getline(groups, line);) {
    // Each parent may have a limit. A container sees its own group as the root.
    for (std::string group = line.substr(std::min(line.find('/'), line.size()));;
         group.resize(group.rfind('/'))) {
      std::ifstream both(root + group + "/cpu.max");
      note(both, both);
      std::ifstream quota(root + "/cpu" + group + "/cpu.cfs_quota_us");
      std::ifstream period(root + "/cpu" + group + "/cpu.cfs_period_us");
      note(quota, period);
      if (group.empty()) break;
    }
  }
  return least;
}

}  // namespace taffrail::posix
