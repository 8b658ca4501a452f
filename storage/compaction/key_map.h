// The newest record of each key, in a fixed amount of memory.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/units.h"

namespace taffrail {

/// 128 bits stand for a key of any length. Two of a billion keys share them once in 10^21 passes.
struct KeyHash {
  uint64_t low = 0;   ///< Picks the class of keys.
  uint64_t high = 0;  ///< Picks the slot.
  static KeyHash of(ByteView key, uint64_t seed);
  bool operator==(const KeyHash&) const = default;
};

/// An open-addressing table from hashes to record numbers. Work on the whole table goes block by
/// block, with a call of `pause` after each; its error ends the work.
class KeyMap {
 public:
  using Pause = std::function<Result<>()>;

  /// How many keys a map of `bytes` holds; at least one.
  static uint64_t capacity_of(ByteCount bytes);
  /// A map for `capacity` keys. It has no memory before clear().
  explicit KeyMap(uint64_t capacity);

  Result<> clear(const Pause& pause);
  /// Replaces the key's record. False, and nothing changes, if the key is new and the map is full.
  bool put(KeyHash key, uint64_t record);
  bool contains(KeyHash key);
  Result<> for_each_record(const std::function<void(uint64_t)>& look, const Pause& pause) const;
  ByteCount size_bytes() const { return slots_ * sizeof(Slot); }

 private:
  static constexpr uint64_t kFree = UINT64_MAX;
  static constexpr uint64_t kBlockSlots = 2048;
  struct Slot {
    KeyHash key;
    uint64_t record = kFree;
  };
  /// The key's slot, or the free one where it would go.
  Slot& find(KeyHash key);

  uint64_t capacity_;
  uint64_t slots_;
  uint64_t keys_ = 0;
  std::vector<std::vector<Slot>> blocks_;
};

}  // namespace taffrail
