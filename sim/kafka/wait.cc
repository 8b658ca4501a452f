#include "sim/kafka/wait.h"

#include <algorithm>

#include "sim/kafka/checkers/facts.h"

namespace taffrail::sim {

std::optional<Violation> Wait::until(const std::function<std::optional<Missing>()>& goal) {
  while (std::optional<Missing> missing = goal()) {
    if (auto stuck = see(*std::move(missing))) return stuck;
    world_.run_for(50_ms);
  }
  return std::nullopt;
}

std::optional<Violation> Wait::until(const std::function<bool()>& done,
                                     const std::function<Missing()>& missing) {
  while (!world_.run_until(done, 1_s))
    if (auto stuck = see(missing())) return stuck;
  return std::nullopt;
}

std::optional<Violation> Wait::repeat(Task& task, Runtime& runtime, Duration pause,
                                      const std::function<Result<>()>& attempt,
                                      const std::string& otherwise) {
  do {
    const Result<> done = attempt();
    if (done) break;
    if (auto stuck = see(fmt::format("{}: {}", otherwise, done.error().text()))) return stuck;
  } while (runtime.sleep_for(task, pause));
  return std::nullopt;
}

Duration Wait::quiet_time_since(Instant moment) const {
  return world_.now() - std::max(moment, world_.quiet_from());
}

std::optional<Violation> Wait::see(Missing missing) {
  if (world_.failure()) return world_.failure();
  if (least_ && missing.amount < *least_) progressed_ = world_.now();
  least_ = std::min(least_.value_or(missing.amount), missing.amount);
  if (quiet_time_since(progressed_) < usual_) overdue_.reset();
  if (quiet_time_since(began_) < usual_) return std::nullopt;

  Violation why = completed(std::move(missing.why));
  why.at = world_.now();
  if (!world_.lateness) {
    Violation& late = world_.lateness.emplace(
        violated("slow", "after {} s of quiet, {}", usual_.ms() / 1000, why.text));
    late.cause = name_;
    late.at = why.at;
    late.subjects = why.subjects;
  }
  if (quiet_time_since(progressed_) < usual_) return std::nullopt;
  if (why.invariant == "liveness") why.cause = fmt::format("{}: {}", name_, why.cause);
  if (!overdue_) overdue_ = std::move(why);
  return quiet_time_since(progressed_) < usual_ * world_.timeout_factor ? std::nullopt : overdue_;
}

}  // namespace taffrail::sim
