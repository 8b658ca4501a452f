#include "storage/compaction/key_map.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>

#include "base/check.h"

namespace taffrail {

KeyHash KeyHash::of(ByteView key, uint64_t seed) {
  const XXH128_hash_t hash = XXH3_128bits_withSeed(key.data(), key.size(), seed);
  return {hash.low64, hash.high64};
}

// A quarter of the slots stays free, and one more: searches are short, and each one ends.
uint64_t KeyMap::capacity_of(ByteCount bytes) {
  return std::max<uint64_t>(bytes / sizeof(Slot) * 3 / 4, 2) - 1;
}

KeyMap::KeyMap(uint64_t capacity) : capacity_(capacity), slots_(capacity * 4 / 3 + 1) {}

Result<> KeyMap::clear(const Pause& pause) {
  keys_ = 0;
  blocks_.resize((slots_ + kBlockSlots - 1) / kBlockSlots);
  for (size_t i = 0; i < blocks_.size(); ++i) {
    blocks_[i].assign(std::min(kBlockSlots, slots_ - i * kBlockSlots), Slot{});
    TRY(pause());
  }
  return {};
}

KeyMap::Slot& KeyMap::find(KeyHash key) {
  for (uint64_t at = key.high % slots_;; at = at + 1 == slots_ ? 0 : at + 1) {
    Slot& slot = blocks_[at / kBlockSlots][at % kBlockSlots];
    if (slot.record == kFree || slot.key == key) return slot;
  }
}

bool KeyMap::put(KeyHash key, uint64_t record) {
  CHECK(!blocks_.empty(), "a map is cleared before it is used");
  Slot& slot = find(key);
  if (slot.record == kFree) {
    if (keys_ == capacity_) return false;
    ++keys_;
  }
  CHECK(slot.record == kFree || slot.record < record, "I-S4 only a newer record replaces one");
  slot = {key, record};
  return true;
}

bool KeyMap::contains(KeyHash key) { return find(key).record != kFree; }

Result<> KeyMap::for_each_record(const std::function<void(uint64_t)>& look,
                                 const Pause& pause) const {
  for (const std::vector<Slot>& block : blocks_) {
    for (const Slot& slot : block)
      if (slot.record != kFree) look(slot.record);
    TRY(pause());
  }
  return {};
}

}  // namespace taffrail
