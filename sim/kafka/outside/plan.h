// Chooses the faults of `sim test` from what the application does in two calm runs. Pure.
#pragma once

#include "sim/kafka/outside/spec.h"

namespace taffrail::sim::outside {

inline constexpr size_t kPlanRunsMax = 30;

struct Baseline {
  /// For RunSpec::calm. Empty if the runs disagree, which is Status::kUnusable.
  std::optional<Behaviour> behaviour;
  /// Printable lines: "Two calm runs agree: ...", or two differing records and what to try.
  std::vector<std::string> lines;
};
/// Both runs have ended with Status::kOk.
Baseline compare_calm_runs(const RunSpec& spec, const Outcome& first, const Outcome& second);

struct Plan {
  /// One fault for each run. The faults that are likeliest to find a bug come first.
  std::vector<std::string> faults;
  std::vector<std::string> remarks;  ///< Sentences that say which faults are left out, and why.
};
/// `spec.calm` is set. The plan has at least one fault.
Plan default_plan(const RunSpec& spec);
/// The one to four faults of a run of --seeds, for RunSpec::faults. `spec.calm` is set.
std::vector<std::string> faults_of_seed(const RunSpec& spec, uint64_t seed);

}  // namespace taffrail::sim::outside
