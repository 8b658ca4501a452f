// The part of the balancer that starts the required moves (controller/balance/required_moves.h). It
// runs even while balancing is stopped or paused. The order of these moves depends on which brokers
// are alive, so each round measures and plans anew.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "api/context.h"
#include "controller/balance/balance_step.h"
#include "controller/controller.h"

namespace taffrail {

class RequiredMover {
 public:
  /// What the last round has left to do.
  struct Backlog {
    BalancePlan plan;
    Usage usage;
    std::string obstacle;  ///< Why a move cannot start, as a clause; or empty.
  };

  /// The references outlive the object.
  RequiredMover(BrokerContext& broker, Controller& controller, PeerChannel& peers)
      : broker_(broker), runtime_(broker.runtime()), controller_(controller), peers_(peers) {}

  /// Returns when the next round is due, unless the metadata changes before. On a broker that does
  /// not lead group 0, it only forgets the backlog.
  Instant take_round(Task& task, bool is_asked);
  const Backlog& backlog() const { return backlog_; }

 private:
  /// Watches the targets of running decommissions, and returns when that is due again.
  Instant watch_targets(Task& task);
  /// Makes the plan treat the moves to targets that have long been unfit as not begun.
  void take_back_stalled(ClusterLayout& layout, MovesInProgress& running) const;
  Usage measure(Task& task, const BalancePlan& draft, const MovesInProgress& running);
  void start(Task& task, int64_t planned_at, const std::vector<PlannedMove>& moves);
  std::string describe_obstacle(const BalancePlan& plan, const BalanceStep& step) const;
  void publish(Backlog backlog);

  BrokerContext& broker_;
  Runtime& runtime_;
  Controller& controller_;
  PeerChannel& peers_;
  Backlog backlog_;
  Instant next_round_at_;
  Instant watch_at_ = Instant::never();
  std::map<std::pair<PartitionKey, BrokerId>, Instant> unfit_since_;
};

}  // namespace taffrail
