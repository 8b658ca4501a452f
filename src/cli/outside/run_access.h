// How the fibers of the pump reach the run, which allows only one call at a time.
#pragma once

#include <functional>

#include "runtime/scheduler.h"
#include "sim/kafka/outside/live_run.h"

namespace taffrail::cli::outside {

using sim::outside::LiveRun;
using sim::outside::Order;

class RunAccess {
 public:
  /// Waits for its turn, advances the run to the present, calls `use`, and carries out the run's
  /// orders. Returns false without that call if the run is over or the task is cancelled.
  virtual bool with_run(Task& task, const std::function<void(LiveRun&)>& use) = 0;

 protected:
  ~RunAccess() = default;
};

}  // namespace taffrail::cli::outside
