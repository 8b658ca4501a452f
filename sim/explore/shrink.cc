#include "sim/explore/shrink.h"

#include <algorithm>
#include <set>

namespace taffrail::sim {
namespace {

TrialPtr without_faults(const Trial& trial, size_t begin, size_t end) {
  std::vector<Fault> kept;
  for (size_t i = 0; i < trial.faults().size(); ++i) {
    const Fault& fault = trial.faults()[i];
    if (i < begin || i >= end || fault.heals() || fault.chooses_schedule()) kept.push_back(fault);
  }
  return trial.with_faults(std::move(kept));
}

TrialPtr with_half_duration(const Trial& trial, size_t index) {
  std::vector<Fault> faults = trial.faults();
  // A duration of 0 would mean "for good".
  if (Duration& duration = faults[index].duration; duration >= 2_ms)
    duration = Duration::from_ms(duration.ms() / 2);
  return trial.with_faults(std::move(faults));
}

class Shrinker {
 public:
  Shrinker(TrialPtr& trial, const FailsAlike& fails, const ShrinkOptions& options)
      : trial_(trial), fails_(fails), options_(options), tried_{trial->print()} {}

  Result<> run() {
    TRY(repeat(/*schedules=*/0));
    if (options_.schedules > 0) TRY(repeat(options_.schedules));
    TRY(keep_if_it_fails(trial_->with_schedule(0)));
    return {};
  }

 private:
  Result<> repeat(uint32_t schedules) {
    schedules_ = schedules;
    for (TrialPtr before; before != trial_;) {
      before = trial_;
      TRY(remove_faults());
      for (size_t number = 0; trial_->simpler(number); ++number)
        while (TRY(try_candidate(trial_->simpler(number)))) {
        }
      for (size_t index = 0; index < trial_->faults().size(); ++index)
        while (TRY(keep_if_it_fails(with_half_duration(*trial_, index)))) {
        }
    }
    return {};
  }

  /// In halves, then in quarters, and at last one by one.
  Result<> remove_faults() {
    for (size_t at_a_time = std::max<size_t>(1, trial_->faults().size() / 2); at_a_time > 0;
         at_a_time /= 2)
      for (size_t begin = 0; begin < trial_->faults().size();)
        // After a removal the next faults start at `begin`.
        if (!TRY(try_candidate(without_faults(*trial_, begin, begin + at_a_time))))
          begin += at_a_time;
    return {};
  }

  Result<bool> try_candidate(const TrialPtr& smaller) {
    if (smaller == nullptr || smaller->print() == trial_->print()) return false;
    if (TRY(keep_if_it_fails(smaller))) return true;
    for (uint32_t salt = 1; salt <= schedules_; ++salt)
      if (TRY(keep_if_it_fails(smaller->with_schedule(salt)))) return true;
    return false;
  }

  Result<bool> keep_if_it_fails(TrialPtr smaller) {
    if (!tried_.insert(smaller->print()).second) return false;
    if (options_.out_of_budget && options_.out_of_budget()) return false;
    const bool alike = TRY(fails_(*smaller));
    if (alike) trial_ = std::move(smaller);
    return alike;
  }

  TrialPtr& trial_;
  const FailsAlike& fails_;
  const ShrinkOptions& options_;
  std::set<std::string> tried_;
  uint32_t schedules_ = 0;
};

}  // namespace

Result<> shrink(TrialPtr& trial, const FailsAlike& fails, const ShrinkOptions& options) {
  return Shrinker(trial, fails, options).run();
}

std::vector<TrialPtr> neighbours_of(const Trial& trial) {
  constexpr size_t kOfEachKind = 4;
  std::vector<TrialPtr> near;
  for (size_t i = trial.faults().size(); i-- > 0 && near.size() < kOfEachKind;)
    if (TrialPtr fewer = without_faults(trial, i, i + 1); fewer->print() != trial.print())
      near.push_back(std::move(fewer));
  for (size_t salt = 1; salt <= kOfEachKind; ++salt)
    near.push_back(trial.with_schedule(static_cast<int64_t>(100 + salt)));
  return near;
}

}  // namespace taffrail::sim
