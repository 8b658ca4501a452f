// The lists of a request are a client's: an item may be repeated, and a name may be far too long.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"

namespace taffrail::handlers {

/// `name` if a topic may be that long, and otherwise the empty name, which no topic has either. Use
/// it wherever a topic's name is copied for each partition.
const std::string& bounded_topic(const std::string& name);

/// What makes two items of a list the same. The name points into the item.
struct ItemKey {
  int64_t number = 0;
  Uuid id = {};
  std::string_view name = {};
  auto operator<=>(const ItemKey&) const = default;
};

/// For each key, whether an earlier one equals it. Cost: one sort.
std::vector<bool> find_repeats(const std::vector<ItemKey>& keys);

/// Keeps only the first of repeated items, so that a request of a few KiB cannot cause a response
/// of GiB. `key(item)` gives an ItemKey.
template <class T, class Key>
void keep_first(std::vector<T>& items, Key key) {
  if (items.size() < 2) return;
  std::vector<ItemKey> keys;
  keys.reserve(items.size());
  for (const T& item : items) keys.push_back(key(item));
  const std::vector<bool> repeats = find_repeats(keys);
  size_t kept = 0;
  for (size_t i = 0; i < items.size(); ++i) {
    if (repeats[i]) continue;
    if (kept != i) items[kept] = std::move(items[i]);
    ++kept;
  }
  items.erase(items.begin() + static_cast<std::ptrdiff_t>(kept), items.end());
}

inline void keep_first(std::vector<std::string>& names) {
  keep_first(names, [](const std::string& name) { return ItemKey{.name = name}; });
}
inline void keep_first(std::vector<int32_t>& numbers) {
  keep_first(numbers, [](int32_t number) { return ItemKey{.number = number}; });
}

}  // namespace taffrail::handlers
