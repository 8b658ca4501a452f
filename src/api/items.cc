#include "api/items.h"

#include <algorithm>
#include <span>

#include "base/crc32c.h"

namespace taffrail::handlers {

const std::string& bounded_topic(const std::string& name) {
  constexpr size_t kTopicNameMax = 249;
  static const std::string kNoTopic;
  return name.size() <= kTopicNameMax ? name : kNoTopic;
}

namespace {

uint32_t checksum_of(const ItemKey& key) {
  const uint64_t numbers[] = {static_cast<uint64_t>(key.number), key.id.high, key.id.low};
  return crc32c(as_bytes(key.name),
                crc32c({reinterpret_cast<const uint8_t*>(numbers), sizeof numbers}));
}

}  // namespace

// Names lie all over the heap, so comparing them is slow. The sort is by checksums, and only keys
// with the same checksum are compared.
std::vector<bool> find_repeats(const std::vector<ItemKey>& keys) {
  std::vector<bool> repeats(keys.size());
  std::vector<uint64_t> order(keys.size());  // The checksum, and below it the place in `keys`.
  for (size_t i = 0; i < keys.size(); ++i) order[i] = uint64_t{checksum_of(keys[i])} << 32 | i;
  if (!std::ranges::is_sorted(order)) std::sort(order.begin(), order.end());
  const auto key_of = [&](uint64_t one) -> const ItemKey& { return keys[one & UINT32_MAX]; };
  for (auto first = order.begin(); first != order.end();) {
    const auto end =
        std::find_if(first, order.end(), [&](uint64_t one) { return one >> 32 != *first >> 32; });
    const std::span alike(first, end);
    if (!std::ranges::is_sorted(alike, {}, key_of)) std::ranges::stable_sort(alike, {}, key_of);
    for (size_t i = 1; i < alike.size(); ++i)
      repeats[alike[i] & UINT32_MAX] = key_of(alike[i]) == key_of(alike[i - 1]);
    first = end;
  }
  return repeats;
}

}  // namespace taffrail::handlers
