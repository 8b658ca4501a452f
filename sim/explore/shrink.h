// Cuts a scenario that fails down to what it needs for that.
#pragma once

#include <functional>

#include "base/result.h"
#include "sim/explore/model.h"

namespace taffrail::sim {

/// Whether a scenario fails as the first one did. An error ends the search.
using FailsAlike = std::function<Result<bool>(const Trial&)>;

/// Removes from the failing `trial` whatever the failure does not need: faults, in bulk and then
/// singly, then other features of the run. Healing steps stay: without them every run fails. At any
/// time `trial` is the smallest that was seen to fail. Errors: those of `fails`.
Result<> shrink(TrialPtr& trial, const FailsAlike& fails);

}  // namespace taffrail::sim
