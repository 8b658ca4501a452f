#include "storage/log/tail_cache.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/check.h"
#include "storage/log/tail.h"

namespace taffrail {
namespace {

// The memory that an entry takes besides its payload.
constexpr ByteCount kTailOverhead = 192;
constexpr size_t kCopiedPayloadMax = 4096;
// An earlier payload of the same buffer is looked for among so many items. If it is not found, the
// buffer is counted again, which errs on the safe side.
constexpr size_t kItemsSearched = 128;

}  // namespace

Slice TailCache::add(uint32_t slot, LogIndex index, WalSequence sequence, Slice payload) {
  if (payload.size() <= kCopiedPayloadMax && payload.pinned_size() > 4 * payload.size())
    payload = Slice(payload.view());
  const ByteCount excess = take_over_excess(payload);
  size_bytes_ += payload.size() + kTailOverhead + excess;
  ++live_;
  items_.push_back({slot, index, sequence, payload.buffer_identity(), excess});
  return payload;
}

ByteCount TailCache::take_over_excess(const Slice& payload) {
  const ByteCount rest = payload.pinned_size() - payload.size();
  if (rest < payload.size()) return rest;
  for (Item& earlier : items_ | std::views::reverse | std::views::take(kItemsSearched)) {
    if (earlier.buffer != payload.buffer_identity() || !is_live(earlier)) continue;
    const ByteCount excess = std::exchange(earlier.excess, 0);
    size_bytes_ -= excess;
    return excess - std::min<ByteCount>(excess, payload.size());
  }
  return rest;
}

void TailCache::remove(ByteCount size) {
  CHECK(live_ > 0 && size_bytes_ >= size + kTailOverhead, "every cached entry is counted");
  size_bytes_ -= size + kTailOverhead;
  --live_;
}

bool TailCache::is_live(const Item& item) const {
  const LogTail* tail = tails_[item.slot];
  return tail != nullptr && tail->is_cached(item.index, item.sequence);
}

void TailCache::evict() {
  while (!items_.empty() && size_bytes_ > limit_bytes_) {
    const Item oldest = items_.front();
    if (is_live(oldest) && !tails_[oldest.slot]->evict(oldest.index)) break;
    size_bytes_ -= oldest.excess;
    items_.pop_front();
  }
  // Drop stale items before they outgrow the live ones.
  if (items_.size() <= 2 * live_ + 1024) return;
  std::erase_if(items_, [this](const Item& item) {
    if (is_live(item)) return false;
    size_bytes_ -= item.excess;
    return true;
  });
}

bool TailCache::awaits_flush() const {
  if (items_.empty() || size_bytes_ < limit_bytes_ / 8 * 7) return false;
  const LogTail* tail = tails_[items_.front().slot];
  return tail != nullptr && tail->awaits_flush(items_.front().index);
}

}  // namespace taffrail
