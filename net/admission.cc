#include "net/admission.h"

#include <algorithm>

namespace taffrail {

Result<> Admission::Place::take(Task& task, Instant deadline) {
  TRY(admission_.await_free_place(task, deadline));
  held_ = admission_.holders_.insert(admission_.holders_.end(), this);
  set_working(false);
  return {};
}

void Admission::Place::leave() {
  if (!held_) return;
  admission_.holders_.erase(*std::exchange(held_, std::nullopt));
  admission_.freed_.notify_all();
}

void Admission::Place::set_working(bool working) {
  stalled_before_ = stalled();
  stalled_since_ = working ? std::nullopt : std::optional(admission_.runtime_.now());
}

Duration Admission::Place::stalled() const {
  return stalled_before_ +
         (stalled_since_ ? admission_.runtime_.now() - *stalled_since_ : Duration{});
}

Result<> Admission::await_free_place(Task& task, Instant deadline) {
  const Mutex::Lock first = TRY(first_in_line_.lock(task, deadline));
  while (holders_.size() >= places_) {
    Place* slowest = *std::ranges::max_element(holders_, {}, &Place::stalled);
    const Duration stalled = slowest->stalled();
    if (stalled > kStallMax) {
      ++counts.evictions;
      slowest->leave();
      slowest->evict_();
      continue;
    }
    if (runtime_.now() >= deadline) return fail(Errc::kTimedOut);
    const Instant look_again = runtime_.now() + std::max(kStallMax - stalled, 10_ms);
    const Result<> woken = freed_.wait(task, std::min(deadline, look_again));
    if (!woken && woken.error().code == Errc::kCancelled) return woken;
  }
  return {};
}

}  // namespace taffrail
