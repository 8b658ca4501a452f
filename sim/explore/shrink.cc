#include "sim/explore/shrink.h"

#include <algorithm>

namespace taffrail::sim {
namespace {

Result<bool> keep_if_it_fails(TrialPtr& trial, TrialPtr smaller, const FailsAlike& fails) {
  if (smaller->print() == trial->print()) return false;
  const bool alike = TRY(fails(*smaller));
  if (alike) trial = std::move(smaller);
  return alike;
}

TrialPtr without_faults(const Trial& trial, size_t begin, size_t end) {
  std::vector<Fault> kept;
  for (size_t i = 0; i < trial.faults().size(); ++i) {
    const Fault& fault = trial.faults()[i];
    const bool heals = fault.kind == FaultKind::kHeal || fault.kind == FaultKind::kHealCore;
    if (i < begin || i >= end || heals) kept.push_back(fault);
  }
  return trial.with_faults(std::move(kept));
}

Result<> shrink_faults(TrialPtr& trial, const FailsAlike& fails) {
  for (size_t at_a_time = std::max<size_t>(1, trial->faults().size() / 2);;) {
    bool went = false;
    for (size_t begin = 0; begin < trial->faults().size();) {
      // After a removal the next faults start at `begin`.
      if (TRY(keep_if_it_fails(trial, without_faults(*trial, begin, begin + at_a_time), fails)))
        went = true;
      else
        begin += at_a_time;
    }
    // One that nothing could do without may have been needed by another that is gone now.
    if (at_a_time == 1 && !went) return {};
    at_a_time = std::max<size_t>(1, at_a_time / 2);
  }
}

}  // namespace

Result<> shrink(TrialPtr& trial, const FailsAlike& fails) {
  TRY(shrink_faults(trial, fails));
  bool simpler = false;
  for (size_t number = 0; TrialPtr smaller = trial->simpler(number); ++number)
    simpler = TRY(keep_if_it_fails(trial, std::move(smaller), fails)) || simpler;
  // A simpler run may need fewer faults.
  return simpler ? shrink_faults(trial, fails) : Result<>();
}

}  // namespace taffrail::sim
