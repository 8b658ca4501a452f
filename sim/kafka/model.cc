#include "sim/kafka/model.h"

#include <utility>

#include "sim/kafka/simpler.h"

namespace taffrail::sim {
namespace {

class KafkaTrial final : public Trial {
 public:
  explicit KafkaTrial(Scenario scenario) : scenario_(std::move(scenario)) {}
  const Scenario& scenario() const { return scenario_; }

  uint64_t seed() const override { return scenario_.seed; }
  std::string print() const override { return scenario_.print(); }
  std::string replay_command() const override { return scenario_.replay_command(); }
  const std::vector<Fault>& faults() const override { return scenario_.faults; }
  TrialPtr with_faults(std::vector<Fault> faults) const override {
    Scenario changed = scenario_;
    changed.faults = std::move(faults);
    return trial_of(std::move(changed));
  }
  TrialPtr simpler(size_t number) const override {
    Scenario changed = scenario_;
    return simplify(changed, number) ? trial_of(std::move(changed)) : nullptr;
  }
  RunResult run(const RunOptions& options) const override {
    return run_scenario(scenario_, options);
  }

 private:
  const Scenario scenario_;
};

}  // namespace

TrialPtr trial_of(Scenario scenario) { return std::make_shared<KafkaTrial>(std::move(scenario)); }

const Scenario& scenario_of(const Trial& trial) {
  return dynamic_cast<const KafkaTrial&>(trial).scenario();
}

TrialPtr KafkaModel::draw(uint64_t seed) const { return trial_of(Scenario::from_seed(seed)); }

Result<TrialPtr> KafkaModel::parse(std::string_view text,
                                   std::vector<std::string>& warnings) const {
  return trial_of(TRY(Scenario::parse(text, &warnings)));
}

}  // namespace taffrail::sim
