// The classes of failures, and the rule by which they fail a campaign.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>

namespace taffrail::sim {

enum class FailureClass : uint8_t {
  kSafety,    ///< An invariant or a CHECK does not hold, or the process crashed.
  kLiveness,  ///< The system makes no progress.
  kSlow,      ///< It reaches a goal, but later than usual.
  kHarness,   ///< The simulator has missed one of its own preconditions.
};
inline constexpr std::array<std::string_view, 4> kFailureClassNames = {"safety", "liveness", "slow",
                                                                       "harness"};
inline std::string_view name_of(FailureClass of) {
  return kFailureClassNames[static_cast<size_t>(of)];
}

using FailureClasses = std::set<FailureClass>;

/// A campaign tolerates one run of the classes `slow` and `harness` for so many seeds, rounded up.
inline constexpr uint64_t kSeedsPerToleratedRun = 10'000;

/// The classes whose `runs` fail a campaign of so many seeds. If `fail_on` is not empty, any run of
/// those classes does, and no other.
FailureClasses failing_classes(const std::map<FailureClass, uint64_t>& runs, uint64_t seeds,
                               const FailureClasses& fail_on);

}  // namespace taffrail::sim
