// Spreads replicas and leaders over the brokers (controller/balance/balancing.h). Every broker has
// a balancer on shard 0, and it acts while its broker leads group 0.
//
// The plan is kept only in memory, to save computing it for each move. Every move is checked again
// before it starts, and a new leader of group 0 makes a new plan from the metadata.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "api/context.h"
#include "controller/balance/balance_step.h"
#include "controller/controller.h"
#include "node/balance/required_mover.h"
#include "protocol/messages/list_partition_reassignments.h"
#include "runtime/sync.h"

namespace taffrail {

class Balancer {
 public:
  /// Its answer is a ListPartitionReassignmentsResponse of version 0.
  static constexpr std::string_view kService = "balancer";

  /// The references stay valid while run() runs.
  Balancer(BrokerContext& broker, Controller& controller, PeerChannel& peers);

  /// Runs until the task is cancelled.
  void run(Task& task);
  /// As Controller::on_applied.
  void on_applied(const Entry* entry);
  /// Returns the state after a round that began after the call. Errors: kNotLeader, kTimedOut,
  /// kCancelled.
  Result<protocol::BalancingStatus> describe(Task& task, Instant deadline);

 private:
  /// The cluster at one moment.
  struct Situation {
    int64_t index = 0;
    bool is_enabled = false;
    std::vector<BrokerId> alive;
    MovesInProgress moves;
    std::optional<std::string> pause;  ///< Why no move may start.
  };
  Situation look();
  bool brokers_have_changed();
  /// Returns when the next round is due, unless the metadata changes before.
  Instant take_round(Task& task, bool is_asked);
  bool wants_plan(const Situation& now, bool is_asked) const;
  void make_plan(Task& task, const Situation& now);
  void take_step(Task& task, const Situation& now);
  std::set<PartitionKey> track_damaged_leaders(const std::vector<RunningMove>& running);
  void submit(Task& task, int64_t planned_at, const BalanceStep& step);
  void report_pause(const std::optional<std::string>& why);
  /// Renews Controller::unfit, and returns when that is due again.
  Instant find_unfit_brokers(Task& task);
  protocol::BalancingStatus status();
  std::optional<protocol::BalancingStatus> status_of_resizing(const Situation& now);

  BrokerContext& broker_;
  Runtime& runtime_;
  Controller& controller_;
  PeerChannel& peers_;
  RequiredMover required_;
  /// No move starts until the brokers have stayed the same for this long.
  const Duration settle_time_;
  const Duration interval_;  ///< Between two checks of a cluster that was balanced.

  // Every broker keeps these, because it may lead next.
  std::map<BrokerId, std::optional<std::string>> racks_;
  Instant brokers_changed_at_;
  Instant topics_changed_at_;
  /// The topics that an operator has lately taken from the balancer by reassigning them.
  std::set<TopicId> reassigned_;
  Instant reassigned_at_;

  BalancePlan plan_;
  bool is_plan_usable_ = false;  ///< Otherwise it is only shown.
  bool is_plan_due_ = true;
  bool has_layout_changed_ = true;  ///< Since the last plan.
  bool is_busy_ = false;            ///< Moves were made since the cluster was last balanced.
  Instant planned_at_;
  Instant next_plan_at_;  ///< A plan that started no move is not repeated before this.
  Instant moved_at_;
  Instant disks_measured_at_;
  Usage usage_;  ///< As the last step measured it.
  std::string postponed_;
  std::optional<std::string> reported_pause_;
  std::map<BrokerId, Instant> absent_since_;
  std::map<PartitionKey, Instant> damaged_since_;  ///< Running moves whose leader is damaged.

  bool has_changed_ = false;
  WaitQueue changed_;
  uint64_t questions_ = 0;
  uint64_t answered_ = 0;
  Result<protocol::BalancingStatus> answer_ = fail(Errc::kNotLeader);
  WaitQueue answers_;
};

}  // namespace taffrail
