// A run's wait for something that the cluster has to achieve.
//
// Time counts only from the moment at which the world is quiet, that is, when the last operation
// that a fault has delayed is over. A wait that exceeds its usual time makes the run `slow`, and
// goes on. It fails once the missing amount has not reached a new minimum for World::timeout_factor
// times that time. Mere activity is therefore no progress.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "sim/world/world.h"

namespace taffrail::sim {

/// What a goal still lacks.
struct Missing {
  Missing(std::string text, uint64_t left = 0) : why("liveness", std::move(text)), amount(left) {}
  Missing(Violation violation, uint64_t left = 0) : why(std::move(violation)), amount(left) {}

  Violation why;
  uint64_t amount;  ///< In any unit. A goal without a measure keeps it at 0.
};

/// Each call returns why the wait has failed, which may be a failure of the world.
class Wait {
 public:
  /// `name` is a literal, which tells this wait's failures from those of the others.
  Wait(World& world, std::string_view name, Duration usual)
      : Wait(world, name, usual, world.now()) {}
  Wait(World& world, std::string_view name, Duration usual, Instant since)
      : world_(world), name_(name), usual_(usual), began_(since), progressed_(since) {}

  /// Runs the world until `goal` returns nothing. It is asked every 50 ms.
  [[nodiscard]] std::optional<Violation> until(const std::function<std::optional<Missing>()>& goal);
  /// Runs the world until `done` holds. It is asked after every event.
  [[nodiscard]] std::optional<Violation> until(const std::function<bool()>& done,
                                               const std::function<Missing()>& missing);
  [[nodiscard]] std::optional<Violation> until(const std::function<bool()>& done,
                                               const std::string& otherwise) {
    return until(done, [&] { return Missing(otherwise); });
  }
  /// Repeats `attempt` in a client's fiber until it succeeds, or until the fiber is cancelled. The
  /// text of a failure is `otherwise`, followed by the last error.
  [[nodiscard]] std::optional<Violation> repeat(Task& task, Runtime& runtime, Duration pause,
                                                const std::function<Result<>()>& attempt,
                                                const std::string& otherwise);
  /// Takes one look of a caller that has a loop of its own.
  [[nodiscard]] std::optional<Violation> see(Missing missing);

  /// The time for an attempt that begins now. It doubles with each attempt that uses it up.
  Duration timeout() const { return std::max(usual_, world_.now() - began_); }

 private:
  Duration quiet_time_since(Instant moment) const;

  World& world_;
  const std::string_view name_;
  const Duration usual_;
  const Instant began_;
  Instant progressed_;
  std::optional<uint64_t> least_;
  /// The first look that came the usual time after the last progress. An explanation starts there.
  std::optional<Violation> overdue_;
};

}  // namespace taffrail::sim
