#include "storage/log/tail_cache.h"

#include <algorithm>
#include <cstring>
#include <ranges>
#include <utility>

#include "base/check.h"
#include "storage/log/tail.h"

namespace taffrail {
namespace {

// The memory that an entry takes besides its payload.
constexpr ByteCount kTailOverhead = 192;
constexpr size_t kPackedAbove = 512;
constexpr size_t kPackedBlockBytes = 32 * kPackedAbove;
// An earlier payload of the same buffer is looked for among so many items. If it is not found, the
// buffer is counted again, which errs on the safe side.
constexpr size_t kItemsSearched = 128;

// A smaller payload has its own memory, so no payload keeps more than 32 times its size alive.
bool is_packed_size(size_t size) { return size > kPackedAbove && size <= TailCache::kPackedMax; }

// The bytes that are free as soon as a log drops a payload.
ByteCount own_bytes(size_t size) { return kTailOverhead + (is_packed_size(size) ? 0 : size); }

}  // namespace

Slice TailCache::add(uint32_t slot, LogIndex index, WalSequence sequence, const Slice& payload) {
  const size_t size = payload.size();
  const bool packs = is_packed_size(size);
  const size_t block_left = block_.size() - block_used_;
  Slice kept = packs                                                      ? pack(payload)
               : size <= kPackedAbove && payload.pinned_size() > 4 * size ? Slice(payload.view())
                                                                          : payload;
  // A payload that begins a block also pays for the unused end of the previous block.
  const ByteCount excess =
      packs ? size + (size > block_left ? block_left : 0) : take_over_excess(kept);
  size_bytes_ += own_bytes(size) + excess;
  ++live_;
  items_.push_back({slot, packs, index, sequence, kept.buffer_identity(), excess});
  return kept;
}

Slice TailCache::pack(ByteView payload) {
  if (payload.size() > block_.size() - block_used_) {
    // Batches tend to be alike, so a multiple of this size leaves the least unused.
    block_ = Slice::make(kPackedBlockBytes / payload.size() * payload.size(), [](MutableBytes) {});
    block_used_ = 0;
  }
  std::memcpy(block_.mutable_view().data() + block_used_, payload.data(), payload.size());
  return block_.sub(std::exchange(block_used_, block_used_ + payload.size()), payload.size());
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
  CHECK(live_ > 0 && size_bytes_ >= own_bytes(size), "every cached entry is counted");
  size_bytes_ -= own_bytes(size);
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
  if (items_.size() > 2 * live_ + 1024) drop_stale_items();
}

[[gnu::noinline]] void TailCache::drop_stale_items() {
  // A block stays counted while one of its payloads lives: the last live item takes over its bytes.
  Item* heir = nullptr;
  for (Item& item : items_) {
    if (!item.is_packed) continue;
    if (heir == nullptr || heir->buffer != item.buffer) {
      heir = &item;
    } else if (is_live(item)) {
      item.excess += std::exchange(heir->excess, 0);
      heir = &item;
    } else {
      heir->excess += std::exchange(item.excess, 0);
    }
  }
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
