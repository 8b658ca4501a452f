// The relay between racks under load, in a small cluster with a bucket. The oracles are those of
// docs/internals/relay.md.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// What happens after the calm beginning, whose cost is judged in any case.
enum class RelayDrill : uint8_t {
  kNone,
  kBadBucket,   ///< The bucket fails for good, in a drawn way.
  kDeadLeader,  ///< A leader is killed, and leaves its objects behind.
  kBackup,      ///< Backups are taken beside transactions.
  kChanges,     ///< The config is switched, and a broker stops cleanly.
};

/// `world` must be empty.
std::optional<Violation> run_relay_drill(RelayDrill drill, World& world,
                                         std::map<std::string, uint64_t>& reached);

}  // namespace taffrail::sim
