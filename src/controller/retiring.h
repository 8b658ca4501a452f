// Which replicas leave the brokers that are to be emptied next, and where they go. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "controller/commands.h"

namespace taffrail {

/// Moves that are under way at once: each reads a whole partition from its leader's disk.
inline constexpr size_t kRetiringMovesMax = 8;

struct RetiringStep {
  MovePartitionsCommand moves;
  /// Partitions that have no place to go: no other broker is alive, stays, and has none of their
  /// replicas.
  size_t stuck = 0;
  std::string first_stuck;  ///< "orders-1"; empty if there is none.
};

/// Moves for the partitions with a replica on a broker that retires with its replicas
/// (controller/setting_keys.h), as many as may move now: to a broker of `alive` (sorted) in a rack
/// that the partition is not in yet, if there is one, and among those to the one with the fewest
/// replicas.
RetiringStep next_retiring_step(const ClusterImage& image, const std::vector<BrokerId>& alive);

/// Explains, with advice, why `broker` cannot be drained as its new `configs` ask: its replicas, or
/// another leaving broker's, would have nowhere to go even with all brokers up. Nothing if it can
/// be drained or is not asked to.
std::optional<std::string> why_it_cannot_retire(const ClusterImage& image, BrokerId broker,
                                                const ConfigMap& configs);

}  // namespace taffrail
