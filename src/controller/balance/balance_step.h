// Chooses the planned moves that start now, and the running moves that are cancelled. Pure.
//
// A plan may be hours old, so a move starts only on sizes and free space that were measured just
// before. The same figures are checked for as long as the move runs.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "controller/balance/balance_plan.h"
#include "controller/balance/balancing.h"

namespace taffrail {

/// A broker sends, and receives, two partitions of this size or more at a time. Sixteen smaller
/// ones count as one, because their moves consist mostly of waiting for round trips.
inline constexpr ByteCount kLargePartition = 16_MiB;

/// Whether the partition is still where the plan found it, and may be balanced.
bool is_still_planned(const ClusterImage& image, const PlannedMove& move);

/// The first moves of `plan` for which the brokers have capacity beside `running`. `usage` supplies
/// the sizes of the running moves, and may be old.
std::vector<PlannedMove> next_candidates(const BalancePlan& plan,
                                         const std::vector<RunningMove>& running,
                                         const Usage& usage);

/// Takes the space that `running` still needs from the free space in `usage`.
void reserve_space(Usage& usage, const std::vector<RunningMove>& running);

struct BalanceStep {
  struct Refused {
    PartitionKey key;
    std::string why;  ///< A clause.
  };
  std::vector<PlannedMove> start;
  std::vector<Refused> postpone;
  std::vector<Refused> drop;  ///< The plan was wrong about the space that these need.
  std::vector<Refused> cancel;
};

struct StepInput {
  const ClusterImage& image;
  /// The moves that were running before `usage` was measured.
  const std::vector<RunningMove>& running;
  const std::vector<PlannedMove>& candidates;
  const Usage& usage;
  bool is_enabled = true;
  std::set<BrokerId> long_absent = {};  ///< Moves to these brokers are given up.
  /// The leaders of these partitions have damage that is not being repaired, so no copy can end.
  std::set<PartitionKey> long_damaged = {};
};
BalanceStep next_balancing_step(const StepInput& input);

/// Chooses among the moves of plan_required_moves(), in their order, and cancels none.
///
/// Work that can proceed never waits for work that cannot. A partition without a leader starts no
/// move, and a running move takes capacity only while it can copy. The moves of operators and of
/// the balancer take none, because a throttle may stall them.
BalanceStep next_required_step(const ClusterImage& image, const BalancePlan& plan,
                               const MovesInProgress& running, const Usage& usage);

}  // namespace taffrail
