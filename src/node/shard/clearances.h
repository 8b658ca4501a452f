// The clearances of one shard (partition/cleanup/clearance.h). One fiber asks for all that wait,
// and only while somebody waits or the cluster's time is in doubt. An idle shard asks once, at its
// start.
#pragma once

#include <functional>
#include <optional>

#include "node/cluster_survey.h"
#include "partition/cleanup/clearance.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

class ShardClearances final : public Clearances {
 public:
  /// Does what ClusterSurvey::ask does. With `and_apply` it also gives the partitions their
  /// configs.
  using Ask = std::function<Result<std::optional<MajorityTime>>(Task&, bool and_apply)>;
  ShardClearances(Runtime& runtime, Ask ask) : runtime_(runtime), ask_(std::move(ask)) {}

  /// Works until it is cancelled.
  void run(Task& task);
  /// Learns the cluster's time, unless that is known.
  void learn_time();
  /// Set once group 0's leader has answered, even if it could not tell the time.
  Event& time_tried() { return time_tried_; }
  /// If set, it is asked for Clearance::is_paused once the metadata is current.
  std::function<bool()> is_paused;

  Result<Clearance> obtain(Task& task) override;
  WallTime stamp() override;
  WallTime agreed_time() override;
  std::optional<WallTime> ceiling() const override;
  Expiries expiries() const override { return expiries_; }
  void set_expiries(const Expiries& expiries) { expiries_ = expiries; }

 private:
  /// The majority's time, by the answers so far and the monotonic clock.
  std::optional<WallTime> floor() const;
  void doubt_time();
  void note_time(const std::optional<MajorityTime>& time);
  void note_outcome(const Result<std::optional<MajorityTime>>& answer);

  Runtime& runtime_;
  const Ask ask_;
  // Rounds are numbered from 1.
  uint64_t wanted_ = 0;
  uint64_t begun_ = 0;
  uint64_t ended_ = 0;
  Result<Clearance> outcome_;  ///< The result of the round that ended last.
  std::optional<std::pair<WallTime, Instant>> floor_;
  WallTime not_passed_;                  ///< By the answer that set floor_.
  Instant time_due_ = Instant::never();  ///< When the time is asked for although nobody waits.
  Instant time_asked_;
  Duration first_retry_ = 100_ms;  ///< The next pause while the time is unknown.
  Instant warn_at_ = Instant::never();
  Expiries expiries_;
  bool stopped_ = false;
  Event time_tried_;
  WaitQueue wake_;
  WaitQueue round_ended_;
};

}  // namespace taffrail
