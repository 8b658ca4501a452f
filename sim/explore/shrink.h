// Cuts a failing scenario down to what the failure needs.
#pragma once

#include <cstdint>
#include <functional>

#include "base/result.h"
#include "sim/explore/model.h"

namespace taffrail::sim {

/// Whether a scenario fails as the first one did. An error ends the search.
using FailsAlike = std::function<Result<bool>(const Trial&)>;

struct ShrinkOptions {
  /// A smaller scenario has another timing, and may miss a race by chance. Once nothing else helps,
  /// each candidate is tried with so many other schedules: a fault `reseed` at time 0.
  uint32_t schedules = 0;
  /// If set, it is asked before each run, and the search ends once it returns true.
  std::function<bool()> out_of_budget = nullptr;
};

/// Removes faults from the failing `trial`, applies Trial::simpler() and halves the durations of
/// faults, until none of these keeps the failure. Heals stay, because without them every run fails.
/// No scenario is run twice. At any time `trial` is the smallest scenario that was seen to fail.
/// Errors: those of `fails`.
Result<> shrink(TrialPtr& trial, const FailsAlike& fails, const ShrinkOptions& options = {});

/// Scenarios that differ little from a shrunk one, and may pass. Some have other schedules, and
/// each of the others lacks one of its last faults.
std::vector<TrialPtr> neighbours_of(const Trial& trial);

}  // namespace taffrail::sim
