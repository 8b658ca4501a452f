// The memory that the logs of one store use for recent entries, and the order of eviction.
#pragma once

#include <deque>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/units.h"

namespace taffrail {

class LogTail;

/// The logs hold the payloads. This class counts them, and has the oldest evicted first.
/// A payload is usually part of a receive buffer and keeps the whole buffer alive, so the rest of
/// that buffer is counted too. Payloads of a few KiB are instead packed into blocks in their order
/// of arrival, which is also the order of eviction.
class TailCache {
 public:
  /// The largest payload that shares a block with those of other logs.
  static constexpr size_t kPackedMax = 4096;

  explicit TailCache(ByteCount limit_bytes) : limit_bytes_(limit_bytes) {}

  /// Tails are attached in the order of their slots.
  void attach(LogTail& tail) { tails_.push_back(&tail); }
  void detach(uint32_t slot) { tails_[slot] = nullptr; }

  /// Returns the payload that the log must keep: a copy if it is small.
  Slice add(uint32_t slot, LogIndex index, WalSequence sequence, const Slice& payload);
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
    bool is_packed;
    LogIndex index;
    WalSequence sequence;
    const void* buffer;  ///< Slice::buffer_identity(); valid only while the item is live.
    /// The bytes of the buffer that no payload of this cache covers. The newest item of a buffer
    /// carries them, because it is evicted last. A packed payload counts here as a whole, because
    /// its block outlives it.
    ByteCount excess;
  };
  ByteCount take_over_excess(const Slice& payload);
  Slice pack(ByteView payload);
  void drop_stale_items();
  bool is_live(const Item& item) const;

  std::vector<LogTail*> tails_;
  const ByteCount limit_bytes_;
  std::deque<Item> items_;  ///< Oldest first. An entry that a log drops leaves a stale item.
  Slice block_;             ///< The block that is being filled.
  size_t block_used_ = 0;
  ByteCount size_bytes_ = 0;
  size_t live_ = 0;  ///< The items whose entry is still in memory.
};

}  // namespace taffrail
