// The space on the brokers' disks and the sizes of partitions, as the brokers have reported them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/units.h"

namespace taffrail {

/// The file system of one data directory.
struct DiskUsage {
  ByteCount total = 0;
  ByteCount free = 0;
  bool has_failed = false;

  /// Whether at most `percent` of the disk is in use after `more` bytes are added.
  bool stays_within(uint32_t percent, ByteCount more) const {
    return !has_failed && free >= more && free - more >= total / 100 * (100 - percent);
  }
};

struct PartitionUsage {
  std::optional<ByteCount> size;  ///< The size of its leader's log, if a leader has answered.
  BrokerId leader = kNoBroker;
  bool is_in_sync = false;  ///< The leader reports all voters as in sync.
  bool is_damaged = false;  ///< Any replica reports damage.
  /// The sizes of the other replicas that have answered.
  std::vector<std::pair<BrokerId, ByteCount>> copies;
  bool is_leader_damaged = false;

  ByteCount size_on(BrokerId broker) const {
    for (const auto& [id, bytes] : copies)
      if (id == broker) return bytes;
    return broker == leader ? size.value_or(0) : 0;
  }
};

struct Usage {
  std::map<BrokerId, std::vector<DiskUsage>> disks;  ///< By data directory.
  std::map<PartitionKey, PartitionUsage> partitions;

  /// The disk on which `broker` keeps that partition; null if the broker has not answered.
  const DiskUsage* disk_of(BrokerId broker, const PartitionKey& key) const {
    const auto all = disks.find(broker);
    if (all == disks.end() || all->second.empty()) return nullptr;
    return &all->second[directory_of(key, static_cast<uint32_t>(all->second.size()))];
  }
  const PartitionUsage* find(const PartitionKey& key) const {
    const auto at = partitions.find(key);
    return at == partitions.end() ? nullptr : &at->second;
  }
};

/// The space that is reserved for a copy of a log, which grows while it is copied.
inline ByteCount space_for_copy(ByteCount size) { return size + size / 8; }

/// A disk is overfull this many percentage points above taffrail.balance.disk.percent. The gap
/// keeps replicas from moving back and forth.
inline constexpr uint32_t kOverfullPoints = 5;

}  // namespace taffrail
