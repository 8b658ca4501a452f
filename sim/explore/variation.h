// Scenarios that are made from a given one: with another seed, and perhaps with changed faults.
#pragma once

#include <string>
#include <vector>

#include "sim/explore/model.h"

namespace taffrail::sim {

/// The value is the character that joins a scenario's name and a seed in a token: "a.scenario~7".
enum class Variation : char {
  kSeed = '@',  ///< Only the random choices of the run differ.
  /// Besides, one to three faults are repeated, moved, aimed at another server, or taken from the
  /// seed's own scenario. Heals stay as they are, and no further server is damaged.
  kAround = '~',
};

/// The result depends only on the text of `base`, on `seed` and on the build.
TrialPtr vary(const Model& model, const Trial& base, Variation how, uint64_t seed);

/// A model whose seeds vary given scenarios in turn. It has no flags and no counters to reach.
class VariedModel final : public Model {
 public:
  struct Base {
    TrialPtr scenario;
    std::string replay;  ///< The command that replays it, which ends with its name.
  };

  /// `model` outlives this. `bases` is not empty. `flags` follow the token in a replay's command.
  VariedModel(const Model& model, std::vector<Base> bases, Variation how, std::string flags)
      : model_(model), bases_(std::move(bases)), how_(how), flags_(std::move(flags)) {}

  /// Tells campaigns of different scenarios apart, for CampaignSetup::scenarios.
  std::string description() const;
  const std::vector<Base>& bases() const { return bases_; }

  std::string command() const override { return model_.command(); }
  std::string version() const override { return model_.version(); }
  FailureClass class_of(std::string_view signature) const override {
    return model_.class_of(signature);
  }
  TrialPtr draw(uint64_t seed, const Choices& choices) const override;
  Result<TrialPtr> parse(std::string_view text, std::vector<std::string>& warnings) const override {
    return model_.parse(text, warnings);
  }

 private:
  const Model& model_;
  const std::vector<Base> bases_;
  const Variation how_;
  const std::string flags_;
};

}  // namespace taffrail::sim
