#include "storage/tail_cache.h"

#include "base/check.h"
#include "storage/log.h"

namespace taffrail {
namespace {

// The memory that an entry takes besides its payload.
constexpr ByteCount kTailOverhead = 128;

}  // namespace

void TailCache::add(uint32_t slot, LogIndex index, WalSequence sequence, ByteCount size) {
  size_bytes_ += size + kTailOverhead;
  ++live_;
  items_.push_back({slot, index, sequence});
}

void TailCache::remove(ByteCount size) {
  CHECK(live_ > 0 && size_bytes_ >= size + kTailOverhead, "every cached entry is counted");
  size_bytes_ -= size + kTailOverhead;
  --live_;
}

bool TailCache::is_live(const Item& item) const {
  const Log* log = slots_[item.slot];
  return log != nullptr && log->is_cached(item.index, item.sequence);
}

void TailCache::evict() {
  while (!items_.empty() && size_bytes_ > limit_bytes_) {
    const Item oldest = items_.front();
    if (is_live(oldest) && !slots_[oldest.slot]->evict(oldest.index)) break;
    items_.pop_front();
  }
  // Drop stale items before they outgrow the live ones.
  if (items_.size() > 2 * live_ + 1024)
    std::erase_if(items_, [this](const Item& item) { return !is_live(item); });
}

bool TailCache::awaits_flush() const {
  if (items_.empty() || size_bytes_ < limit_bytes_ / 8 * 7) return false;
  const Log* log = slots_[items_.front().slot];
  return log != nullptr && log->awaits_flush(items_.front().index);
}

}  // namespace taffrail
