// Reads from a simulated disk what a power cut at this moment would leave of a log.
#pragma once

#include <optional>
#include <string>

#include "sim/kafka/cluster.h"
#include "storage/log/log.h"
#include "storage/wal/wal.h"

namespace taffrail::sim {

struct OnMedium {
  std::optional<WalFrame> frame;  ///< Set if the frame is whole and its checksum is right.
  std::string payload;
  bool harmed = false;  ///< A disk fault hit it, so missing data is not the writer's fault.
};

SimDisk& disk_of_log(SimCluster& cluster, uint32_t broker, const PartitionKey& key);
OnMedium durable_frame(SimDisk& disk, const Log::Place& place, const WalOwner& owner);
/// These two are also true if a disk fault hit the frame.
bool has_durable_hard_state(SimDisk& disk, const Log& log, const HardState& wanted);
bool has_durable_caching_flag(SimDisk& disk, const Log& log);

/// No write was lost or misdirected.
bool never_lied(const SimDisk& disk);
/// No fault has changed or hidden any of its bytes.
bool unharmed(const SimDisk& disk);

}  // namespace taffrail::sim
