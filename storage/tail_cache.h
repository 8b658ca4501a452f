// The memory that the logs of one store use for recent entries, and the order of eviction.
#pragma once

#include <deque>
#include <vector>

#include "base/ids.h"
#include "base/units.h"

namespace taffrail {

class Log;

/// The logs hold the payloads. This class counts them, and has the oldest evicted first.
class TailCache {
 public:
  /// `slots` is Store::slots(), and outlives the cache.
  TailCache(const std::vector<Log*>& slots, ByteCount limit_bytes)
      : slots_(slots), limit_bytes_(limit_bytes) {}

  void add(uint32_t slot, LogIndex index, WalSequence sequence, ByteCount size);
  /// Call when a log has dropped a cached payload.
  void remove(ByteCount size);
  /// Evicts entries until the limit is kept, or the oldest entry is not written yet.
  void evict();
  /// True if the cache is nearly full, and its oldest entry waits to be moved to a segment.
  bool awaits_flush() const;
  ByteCount size_bytes() const { return size_bytes_; }

 private:
  struct Item {
    uint32_t slot;
    LogIndex index;
    WalSequence sequence;
  };
  bool is_live(const Item& item) const;

  const std::vector<Log*>& slots_;
  const ByteCount limit_bytes_;
  std::deque<Item> items_;  ///< Oldest first. An entry that a log drops leaves a stale item.
  ByteCount size_bytes_ = 0;
  size_t live_ = 0;  ///< The items whose entry is still in memory.
};

}  // namespace taffrail
