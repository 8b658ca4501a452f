#include "sim/explore/variation.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crc32c.h"

namespace taffrail::sim {
namespace {

class FaultChanger {
 public:
  FaultChanger(const Model& model, uint64_t seed)
      : model_(model), tape_(seed, trace_), draws_(tape_.stream({StreamKind::kVariation})) {}

  TrialPtr change(TrialPtr trial) {
    // A model refuses some changes, such as a fault of a machine that the scenario lacks.
    constexpr int kAttemptsMax = 20;
    int64_t wanted = draws_.draw_between(1, 3, "changes");
    for (int attempt = 0; attempt < kAttemptsMax && wanted > 0; ++attempt) {
      std::vector<Fault> faults = trial->faults();
      if (!change_one(faults) || faults == trial->faults()) continue;
      sort_by_time(faults);
      TrialPtr changed = trial->with_faults(std::move(faults));
      if (std::vector<std::string> warnings;
          !model_.parse(changed->print(), warnings) || !warnings.empty())
        continue;
      trial = std::move(changed);
      --wanted;
    }
    return trial;
  }

 private:
  bool change_one(std::vector<Fault>& faults) {
    const auto heal = std::ranges::find_if(faults, &Fault::heals);
    const Instant end = heal == faults.end() ? Instant::never() : heal->at;
    if (faults.empty()) return false;
    Fault& chosen = pick(faults);
    if (chosen.at >= end || chosen.kind == FaultKind::kReseed) return false;
    Fault added = chosen;
    switch (draws_.draw(4, "kind of change")) {
      case 0:
        return shift(chosen, end);
      case 1:
        return retarget(chosen, faults);
      case 2:
        break;
      default:
        if (!splice(added)) return false;
    }
    added.id = std::ranges::max(faults, {}, &Fault::id).id + 1;
    if (added.id == 0 || !shift(added, end)) return false;
    faults.push_back(std::move(added));
    return true;
  }

  // Races need microseconds, and recoveries seconds, so all orders of magnitude are equally likely.
  bool shift(Fault& fault, Instant end) {
    if (fault.when && draws_.hits(1, 2, "another note")) {
      const int64_t count = fault.when->count + draws_.draw_between(-2, 4, "so many notes later");
      fault.when->count = static_cast<uint32_t>(std::clamp<int64_t>(count, 1, UINT32_MAX));
      return true;
    }
    const int64_t most_us = int64_t{1} << draws_.draw_between(6, 21, "magnitude");
    const Duration by = 1_us * draws_.draw_between(-most_us, most_us, "shift");
    if (fault.when) {
      fault.when->delay = std::max(fault.when->delay + by, Duration{});
      return true;
    }
    fault.at = fault.at + by;
    return fault.at >= Instant{} && fault.at < end;
  }

  // A scenario may promise that a majority of the disks stays intact.
  bool retarget(Fault& fault, const std::vector<Fault>& faults) {
    if (fault.nodes.empty() || Profile::damages(fault.kind)) return false;
    uint32_t last = 0;
    for (const Fault& other : faults)
      for (const uint32_t node : other.nodes) last = std::max(last, node);
    const auto node = static_cast<uint32_t>(draws_.draw(uint64_t{last} + 2, "another machine"));
    if (std::ranges::count(fault.nodes, node) > 0) return false;
    pick(fault.nodes) = node;
    return true;
  }

  // The new fault takes the time of the one that it replaces. The model's own kinds may need
  // clients that this scenario lacks.
  bool splice(Fault& fault) {
    std::vector<Fault> others = model_.draw(tape_.seed(), {})->faults();
    std::erase_if(others, [](const Fault& other) {
      return other.heals() || is_of_model(other.kind) || Profile::damages(other.kind);
    });
    if (others.empty()) return false;
    const Instant at = fault.at;
    fault = pick(others);
    fault.at = at;
    return true;
  }

  template <class T>
  T& pick(std::vector<T>& all) {
    return all[draws_.draw(all.size(), "which")];
  }

  const Model& model_;
  Trace trace_;
  Tape tape_;
  Stream& draws_;
};

/// A varied scenario with the command that makes it again.
class NamedTrial final : public Trial {
 public:
  NamedTrial(TrialPtr trial, uint64_t seed, std::string replay)
      : trial_(std::move(trial)), seed_(seed), replay_(std::move(replay)) {}

  uint64_t seed() const override { return seed_; }
  std::string print() const override { return trial_->print(); }
  std::string replay_command() const override { return replay_; }
  const std::vector<Fault>& faults() const override { return trial_->faults(); }
  TrialPtr with_faults(std::vector<Fault> faults) const override {
    return trial_->with_faults(std::move(faults));
  }
  TrialPtr simpler(size_t number) const override { return trial_->simpler(number); }
  RunResult run(const RunOptions& options) const override { return trial_->run(options); }

 private:
  const TrialPtr trial_;
  const uint64_t seed_;
  const std::string replay_;
};

}  // namespace

TrialPtr vary(const Model& model, const Trial& base, Variation how, uint64_t seed) {
  // A drawn scenario would draw other settings from another seed, but its text states them.
  std::vector<std::string> warnings;
  const Result<TrialPtr> written = model.parse(base.print(), warnings);
  TrialPtr varied = (written ? **written : base).with_seed(seed);
  if (how == Variation::kSeed) return varied;
  return FaultChanger(model, seed).change(std::move(varied));
}

std::string VariedModel::description() const {
  std::string texts;
  for (const Base& base : bases_) texts += base.scenario->print();
  return fmt::format("{}{} scenario{} with the checksum {:08x}",
                     how_ == Variation::kAround ? "--around " : "", bases_.size(),
                     bases_.size() == 1 ? "" : "s", crc32c(as_bytes(texts)));
}

TrialPtr VariedModel::draw(uint64_t seed, const Choices&) const {
  const Base& base = bases_[seed % bases_.size()];
  return std::make_shared<NamedTrial>(
      vary(model_, *base.scenario, how_, seed), seed,
      fmt::format("{}{}{}{}", base.replay, std::to_underlying(how_), seed, flags_));
}

}  // namespace taffrail::sim
