#include "sim/explore/blame.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/explore/explain.h"

namespace taffrail::sim {
namespace {

constexpr size_t kBlamePointsMax = 14;
constexpr Duration kBlameResolution = 4_ms;
// A curve that rises by less cannot be told from chance with so few futures.
constexpr int kLeastRise = 5;

Result<Blame::Point> try_futures(const Trial& trial, Instant at, const FailsAlike& fails) {
  uint32_t id = 1;
  for (const Fault& fault : trial.faults()) id = std::max(id, fault.id + 1);
  Blame::Point point{at};
  for (uint32_t salt = 1; salt <= kBlameFutures; ++salt) {
    std::vector<Fault> faults = trial.faults();
    faults.push_back({.id = id, .kind = FaultKind::kReseed, .at = at, .amount = salt});
    sort_by_time(faults);
    if (TRY(fails(*trial.with_faults(std::move(faults))))) ++point.failed;
  }
  return point;
}

int rise(const Blame::Point& from, const Blame::Point& to) {
  return static_cast<int>(to.failed) - static_cast<int>(from.failed);
}

std::optional<std::pair<Instant, Instant>> steepest_half(const std::vector<Blame::Point>& curve) {
  const int half = std::max((rise(curve.front(), curve.back()) + 1) / 2, kLeastRise);
  std::optional<std::pair<Instant, Instant>> best;
  for (size_t i = 0; i < curve.size(); ++i)
    for (size_t j = i + 1; j < curve.size(); ++j)
      if (rise(curve[i], curve[j]) >= half &&
          (!best || curve[j].at - curve[i].at < best->second - best->first))
        best = {curve[i].at, curve[j].at};
  return best;
}

}  // namespace

Result<Blame> blame(const Trial& trial, Instant found, const FailsAlike& fails) {
  Blame result;
  std::vector<Blame::Point>& curve = result.curve;
  curve.push_back(TRY(try_futures(trial, Instant{}, fails)));
  // Whole milliseconds keep the printed times exact.
  curve.push_back(
      TRY(try_futures(trial, Instant{} + Duration::from_ms((found - Instant{}).ms() + 1), fails)));
  if (rise(curve.front(), curve.back()) < kLeastRise) return result;
  while (curve.size() < kBlamePointsMax) {
    size_t steepest = 1;
    for (size_t i = 2; i < curve.size(); ++i)
      if (rise(curve[i - 1], curve[i]) > rise(curve[steepest - 1], curve[steepest])) steepest = i;
    const Duration length = curve[steepest].at - curve[steepest - 1].at;
    if (length <= kBlameResolution) break;
    const Instant middle = curve[steepest - 1].at + Duration::from_ms(length.ms() / 2);
    const Blame::Point point = TRY(try_futures(trial, middle, fails));
    curve.insert(curve.begin() + static_cast<std::ptrdiff_t>(steepest), point);
  }
  result.window = steepest_half(curve);
  return result;
}

std::string print_blame(const Blame& blame) {
  std::string out;
  for (const Blame::Point& point : blame.curve)
    out += fmt::format("{:>9}  {:.<{}}  {:>2} of {} continuations fail\n", seconds_text(point.at),
                       std::string(point.failed, '#'), kBlameFutures, point.failed, kBlameFutures);
  if (!blame.window) return out + "The curve is flat: the failure does not depend on timing.\n";
  return out + fmt::format("The failure became likely between {} and {}.\n",
                           seconds_text(blame.window->first), seconds_text(blame.window->second));
}

}  // namespace taffrail::sim
