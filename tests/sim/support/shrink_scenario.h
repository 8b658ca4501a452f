// The shrinker, for tests that judge a scenario by its fields.
#pragma once

#include "sim/explore/shrink.h"
#include "sim/kafka/model.h"

namespace taffrail::sim {

template <class Fails>
Result<> shrink_scenario(Scenario& scenario, const Fails& fails) {
  TrialPtr trial = trial_of(scenario);
  const Result<> done = shrink(trial, [&](const Trial& t) { return fails(scenario_of(t)); });
  scenario = scenario_of(*trial);
  return done;
}

}  // namespace taffrail::sim
