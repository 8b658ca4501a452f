// The version, the number of leaderships and the disk use of each live broker. A figure that
// cannot be obtained stays unknown, and is never given as zero.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "admin/health/presence.h"

namespace taffrail::admin {

struct BrokerFigures {
  struct Disk {
    int64_t total_bytes = 0;  ///< Above zero.
    int64_t free_bytes = 0;   ///< At most total_bytes.
    /// Rounded down, so that only a full disk has 100.
    int64_t used_percent() const;
  };
  std::optional<std::string> version;
  std::optional<int64_t> leaders;     ///< The partitions that it leads, with the internal ones.
  std::optional<int64_t> size_bytes;  ///< The size of all its replicas.
  /// The file system of one of its data directories. Those of several directories are not added,
  /// because they may be the same.
  std::optional<Disk> fullest_disk;
};

struct ClusterFigures {
  std::map<BrokerId, BrokerFigures> brokers;  ///< An entry for each of Presence::alive.
  std::set<std::string> missing;  ///< Whole sentences that say what is unknown, and why.
};

/// Waits two seconds at most for the topics, and two more for the disks. Errors: kCancelled.
Result<ClusterFigures> collect_figures(Task& task, client::Cluster& cluster,
                                       const Presence& presence);

}  // namespace taffrail::admin
