// The configs of the balancer, and the states of the cluster in which it starts no move. Pure.
//
//     controller/balance/required_moves.h says which moves are needed even without balancing
//     controller/balance/balance_plan.h   computes those, and the moves that lead to an even
//     cluster controller/balance/balance_step.h   chooses the moves that may start now, and those
//     to cancel commands/balance.cc         records them, unless the metadata has changed meanwhile
//     node/balance/balancer.h             runs these on the leader of group 0, with
//     node/balance/required_mover.h node/balance/moves.h                carries out the moves, on
//     the partitions' leaders
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "controller/image/cluster_image.h"

namespace taffrail {

/// A config of all brokers. A change of it on a topic sets TopicRecord::placement instead.
inline constexpr std::string_view kBalanceConfig = "taffrail.balance";
inline constexpr std::string_view kBalanceDiskConfig = "taffrail.balance.disk.percent";

bool is_balancing_enabled(const ClusterImage& image, bool by_default);
/// No move may fill a disk beyond this percentage.
uint32_t balance_disk_percent(const ClusterImage& image);

/// A move that has not finished.
struct RunningMove {
  PartitionKey key;
  std::vector<BrokerId> from;  ///< Without the brokers whose new disks it fills.
  std::vector<BrokerId> to;    ///< Equal to `from` once the move is cancelled.
};

struct MovesInProgress {
  std::vector<RunningMove> of_balancer;
  /// The moves that empty a broker, change a replication factor or fill a new disk.
  std::vector<RunningMove> required;
  std::vector<RunningMove> of_operators;
  std::string other;  ///< A partition that the balancer does not move, as "orders-1"; or empty.
};
std::vector<RunningMove> all_moves(const MovesInProgress& moves);
MovesInProgress moves_in_progress(const ClusterImage& image);

/// Returns the reason, as a clause, if no move may start. `alive` is sorted.
std::optional<std::string> why_balancing_pauses(const ClusterImage& image,
                                                const MovesInProgress& moves,
                                                const std::vector<BrokerId>& alive);

std::vector<BrokerId> brokers_of(const std::vector<ReplicaId>& replicas);
/// The brokers of `to` that are not in `from`.
std::vector<BrokerId> added_brokers(const std::vector<BrokerId>& from,
                                    const std::vector<BrokerId>& to);

}  // namespace taffrail
