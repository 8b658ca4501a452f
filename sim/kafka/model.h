// A cluster of brokers with its clients, as campaigns, the shrinker and explanations see it.
#pragma once

#include "sim/explore/model.h"
#include "sim/kafka/scenario.h"

namespace taffrail::sim {

class KafkaModel final : public Model {
 public:
  explicit KafkaModel(std::string version = "") : version_(std::move(version)) {}

  std::string command() const override { return "taffrail sim"; }
  std::string version() const override { return version_; }
  std::vector<ModelFlag> flags() const override;
  std::vector<DeclaredCounter> counters(const Choices& choices) const override;
  FailureClass class_of(std::string_view signature) const override;
  TrialPtr draw(uint64_t seed, const Choices& choices) const override;
  Result<TrialPtr> from_token(std::string_view token) const override;
  Result<TrialPtr> parse(std::string_view text, std::vector<std::string>& warnings) const override;

 private:
  const std::string version_;
};

TrialPtr trial_of(Scenario scenario);
/// `trial` is one of trial_of().
const Scenario& scenario_of(const Trial& trial);

}  // namespace taffrail::sim
