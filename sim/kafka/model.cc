#include "sim/kafka/model.h"

#include <algorithm>
#include <utility>

#include "base/text/strings.h"
#include "sim/kafka/simpler.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/compounds.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/registry.h"
#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

void add_details(RunReport& report) {
  std::string faults;
  for (const auto& [kind, count] : report.faults)
    append_item(faults, fmt::format("{} {}", kind, count));
  const auto number = [](uint64_t count) { return static_cast<int64_t>(count); };
  report.details = {
      {"elections", number(report.elections)},
      {"truncations", number(report.truncations)},
      {"generations of the group", number(report.generations)},
      {"commits of the group", number(report.commits)},
      {"offsets that expired", number(report.expired)},
      {"recoveries", number(report.recoveries)},
      {"restarts with other shards", number(report.other_shards)},
      {"lies that nobody could know of", number(report.lies)},
      {"waits for an operator", number(report.waiting)},
      {"faults that took effect", faults.empty() ? "none" : faults},
      {"processes that stopped themselves", number(report.stops.size())},
  };
}

class KafkaTrial final : public Trial {
 public:
  explicit KafkaTrial(Scenario scenario) : scenario_(std::move(scenario)) {}
  const Scenario& scenario() const { return scenario_; }

  uint64_t seed() const override { return scenario_.seed; }
  std::string print() const override { return scenario_.print(); }
  std::string token() const override { return scenario_.token(); }
  std::string replay_command() const override { return scenario_.replay_command(); }
  const std::vector<Fault>& faults() const override { return scenario_.faults; }
  TrialPtr with_faults(std::vector<Fault> faults) const override {
    Scenario changed = scenario_;
    changed.faults = std::move(faults);
    return trial_of(std::move(changed));
  }
  TrialPtr with_seed(uint64_t seed) const override {
    Scenario changed = scenario_;
    changed.seed = seed;
    changed.expected.clear();
    return trial_of(std::move(changed));
  }
  TrialPtr simpler(size_t number) const override {
    Scenario changed = scenario_;
    return simplify(changed, number) ? trial_of(std::move(changed)) : nullptr;
  }
  RunResult run(const RunOptions& options) const override {
    RunReport report = run_scenario(scenario_, options);
    add_details(report);
    return report;
  }

 private:
  const Scenario scenario_;
};

}  // namespace

TrialPtr trial_of(Scenario scenario) { return std::make_shared<KafkaTrial>(std::move(scenario)); }

const Scenario& scenario_of(const Trial& trial) {
  return dynamic_cast<const KafkaTrial&>(trial).scenario();
}

std::vector<ModelFlag> KafkaModel::flags() const {
  return {
      {"--large", "Draw only large scenarios"},
      {"--groups", "Draw only large scenarios, each with a consumer group"},
      {"--transactions", "Put transactions into every scenario"},
      {"--compaction", "Put a compacted topic into every scenario"},
      {"--secure", "Put TLS, a secret between brokers, logins and rules into every scenario"},
      {"--registry", "Put gateways and clients of their schema registry into every scenario"},
      {"--caching", "Put topics with write.caching into every scenario"},
      {"--queues", "Put share groups and their workers into every scenario"},
      {"--operator", "Add an operator to every scenario that follows no script"},
      {"--mirrors", "Draw only scenarios with two clusters, of which one mirrors the other", 0,
       true},
      {"--tiers", "Draw only scenarios with an object store, backups and restores", 0, true},
      {"--relay", "Draw only such scenarios in which topics are relayed between racks", 0, true},
      {"--stretch", "Spread the faults and operations over this many times the simulated time",
       Scenario::kStretchMax},
  };
}

FailureClass KafkaModel::class_of(std::string_view signature) const {
  const std::string_view name = signature.substr(0, signature.find(" ("));
  const auto is_one_of = [name](std::initializer_list<std::string_view> names) {
    return std::ranges::count(names, name) > 0;
  };
  if (is_one_of({"harness", "unreached"})) return FailureClass::kHarness;
  if (name == "slow") return FailureClass::kSlow;
  if (is_one_of({"balance-endless", "no-leader-return", "slow-start", "stuck-decommission",
                 "unrepaired", "useless-advice", "I-L3", "I-M13", "I-N7"}))
    return FailureClass::kLiveness;
  // These invariants also have parts that concern safety, whose violations have no cause.
  if (is_one_of({"I-F7", "I-O5", "I-Q1", "I-S10", "I-S11"}) && name != signature)
    return FailureClass::kLiveness;
  return Model::class_of(signature);
}

TrialPtr KafkaModel::draw(uint64_t seed, const Choices& choices) const {
  Scenario drawn = choices.contains("--groups")    ? Scenario::with_group(seed)
                   : choices.contains("--mirrors") ? mirror_scenario(seed)
                   : choices.contains("--tiers")   ? tier_scenario(seed)
                   : choices.contains("--relay")   ? relay_scenario(seed)
                   : choices.contains("--large")   ? large_scenario(seed)
                   : !choices.empty()              ? ordinary_scenario(seed)
                                                   : Scenario::from_seed(seed);
  if (choices.contains("--registry") || choices.contains("--queues"))
    drawn = without_theme(std::move(drawn));
  if (choices.contains("--transactions")) drawn = drawn.with_transactions();
  if (choices.contains("--compaction")) drawn.compaction = true;
  if (choices.contains("--secure")) add_all_security(drawn);
  if (choices.contains("--registry")) add_registry(drawn);
  if (choices.contains("--caching")) add_caching(drawn);
  if (choices.contains("--queues")) add_queues(drawn);
  if (choices.contains("--operator")) add_operations(drawn);
  return trial_of(drawn.stretched(choices.contains("--stretch") ? choices.at("--stretch") : 1));
}

Result<TrialPtr> KafkaModel::from_token(std::string_view token) const {
  return trial_of(TRY(Scenario::from_token(token)));
}

Result<TrialPtr> KafkaModel::parse(std::string_view text,
                                   std::vector<std::string>& warnings) const {
  return trial_of(TRY(Scenario::parse(text, &warnings)));
}

}  // namespace taffrail::sim
