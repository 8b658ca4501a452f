#include "sim/explore/failure_class.h"

namespace taffrail::sim {

FailureClasses failing_classes(const std::map<FailureClass, uint64_t>& runs, uint64_t seeds,
                               const FailureClasses& fail_on) {
  const auto is_minor = [](FailureClass of) { return of >= FailureClass::kSlow; };
  uint64_t minor = 0;
  for (const auto& [of, count] : runs) minor += is_minor(of) ? count : 0;
  const bool tolerates_minor = minor > 0 && (minor - 1) * kSeedsPerToleratedRun < seeds;
  FailureClasses failing;
  for (const auto& [of, count] : runs)
    if (count > 0 && (fail_on.empty() ? !is_minor(of) || !tolerates_minor : fail_on.contains(of)))
      failing.insert(of);
  return failing;
}

}  // namespace taffrail::sim
