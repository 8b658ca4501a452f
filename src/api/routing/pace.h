// Long work on one request is done in turns, so that the other fibers of its shard run in between.
#pragma once

#include <optional>
#include <utility>

#include "api/handler.h"
#include "net/memory_budget.h"

namespace taffrail::handlers {

/// Counts steps of work, each of about a microsecond, such as looking up one partition. A function
/// that takes a Pace may wait, like one that takes a Task.
class Pace {
 public:
  static constexpr size_t kStepsPerTurn = 2000;

  /// Never waits: for work that is known to fit one turn.
  Pace() = default;
  explicit Pace(Task& task) : task_(&task) {}

  /// Call it where nothing that other fibers may change is pointed to.
  void step(size_t count = 1) {
    steps_ += count;
    if (steps_ < kStepsPerTurn || task_ == nullptr) return;
    steps_ = 0;
    give_way(*task_);
  }

 private:
  Task* task_ = nullptr;
  size_t steps_ = 0;
};

/// The answer that `build(Pace&)` makes in about `steps` steps: at once if they fit one turn. An
/// answer is counted only when it is whole, so a shard builds one of the longer ones at a time.
template <class Response, class Build>
Outcome<Response> built_in_turns(BrokerContext& broker, size_t steps, Build build) {
  if (steps <= Pace::kStepsPerTurn) {
    Pace at_once;
    return build(at_once);
  }
  return Outcome<Response>::later(
      [&broker, build = std::move(build)](Task& task) mutable -> std::optional<Response> {
        const Result<Mutex::Lock> alone = broker.memory().building().lock(task);
        if (!alone || task.cancelled()) return std::nullopt;
        Pace pace(task);
        return build(pace);
      });
}

}  // namespace taffrail::handlers
