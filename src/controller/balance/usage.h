// The space on the brokers' disks and the sizes of partitions, as the brokers have reported them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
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

/// Half-open ranges of a log's entries, ascending and disjoint.
using EntryRanges = std::vector<std::pair<LogIndex, LogIndex>>;
/// In EntryRanges, this index stands for the replica's snapshot.
inline constexpr LogIndex kSnapshotAsEntry{0};
inline constexpr LogIndex kAfterAllEntries{INT64_MAX};

inline EntryRanges common_entries(const EntryRanges& left, const EntryRanges& right) {
  EntryRanges common;
  for (auto a = left.begin(), b = right.begin(); a != left.end() && b != right.end();) {
    const LogIndex first = std::max(a->first, b->first);
    const LogIndex end = std::min(a->second, b->second);
    if (first < end) common.emplace_back(first, end);
    ++(a->second == end ? a : b);
  }
  return common;
}

inline int64_t count_entries(const EntryRanges& ranges) {
  int64_t count = 0;
  for (const auto& [first, end] : ranges) count += end - first;
  return count;
}

struct PartitionUsage {
  std::optional<ByteCount> size;  ///< The size of its leader's log, if a leader has answered.
  BrokerId leader = kNoBroker;
  bool is_in_sync = false;  ///< The leader reports all voters as in sync.
  bool is_damaged = false;  ///< Any replica reports damage.
  /// The sizes of the other replicas that have answered.
  std::vector<std::pair<BrokerId, ByteCount>> copies;
  bool is_leader_damaged = false;
  /// For each replica that was asked for by name: the entries that are damaged, or after its end.
  std::map<BrokerId, EntryRanges> gaps = {};

  ByteCount size_on(BrokerId broker) const {
    for (const auto& [id, bytes] : copies)
      if (id == broker) return bytes;
    return broker == leader ? size.value_or(0) : 0;
  }
};

struct Usage {
  std::map<BrokerId, std::vector<DiskUsage>> disks;  ///< By data directory.
  std::map<PartitionKey, PartitionUsage> partitions;
  /// Logs that their broker's metadata does not explain. A new replica would reopen such a log.
  std::set<std::pair<BrokerId, PartitionKey>> strays = {};

  /// The disk on which `broker` keeps that partition; null if the broker has not answered.
  const DiskUsage* disk_of(BrokerId broker, const PartitionKey& key) const {
    const auto all = disks.find(broker);
    if (all == disks.end() || all->second.empty()) return nullptr;
    return &all->second[directory_of(key, static_cast<uint32_t>(all->second.size()))];
  }
  /// Whether `broker` has answered, and its data directory for that partition works.
  bool serves(BrokerId broker, const PartitionKey& key) const {
    const DiskUsage* disk = disk_of(broker, key);
    return disk != nullptr && !disk->has_failed;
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
/// No replica is placed on a fuller disk, however urgent it is.
inline constexpr uint32_t kFullDiskPercent = 95;

}  // namespace taffrail
