// A cluster of brokers with its clients, as campaigns, the shrinker and explanations see it.
#pragma once

#include "sim/explore/model.h"
#include "sim/kafka/scenario.h"

namespace taffrail::sim {

class KafkaModel final : public Model {
 public:
  TrialPtr draw(uint64_t seed) const override;
  Result<TrialPtr> parse(std::string_view text, std::vector<std::string>& warnings) const override;
};

TrialPtr trial_of(Scenario scenario);
/// `trial` is one of trial_of().
const Scenario& scenario_of(const Trial& trial);

}  // namespace taffrail::sim
