// Damage to chosen pages of a replica's disk: bits flip, pages read as zeros, or a file is as it
// was earlier.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "sim/kafka/kafka_faults.h"
#include "sim/world/sim_disk.h"
#include "storage/log/log.h"
#include "storage/wal/wal.h"

namespace taffrail::sim {

/// What the medium held at some moment, by path.
using DiskPast = std::map<std::string, std::vector<PageRef>>;
DiskPast remember(SimDisk& disk);

struct DamageSite {
  std::string path;
  uint64_t position = 0;
};

/// Where `in` lies for a log that is open on `disk`; empty if there is no such place now.
/// `directory` is that of the log's shard.
std::vector<DamageSite> find_sites(SimDisk& disk, const std::string& directory, const Log& log,
                                   Aim::In in, Stream& draws);

/// The frames on the medium of a store's write-ahead log that are `meant`, with all their copies.
/// `meant` sees no payloads.
std::vector<DamageSite> find_frames(SimDisk& disk, const StoreOptions& store,
                                    const std::function<bool(const WalFrame&)>& meant);

/// Call while the process is down. False if the place is gone, or holds that already.
bool damage(SimDisk& disk, const DamageSite& site, Aim::How how, const DiskPast& past,
            Stream& draws);

}  // namespace taffrail::sim
