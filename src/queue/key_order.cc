#include "queue/key_order.h"

namespace taffrail::queue {

void KeyOrder::add(Offset offset, uint64_t key) {
  key_of_.emplace_hint(key_of_.end(), offset, key);
  by_key_.emplace(key, offset);
}

bool KeyOrder::has(uint64_t key) const {
  const auto first = by_key_.lower_bound({key, Offset(0)});
  return first != by_key_.end() && first->first == key;
}

KeyOrder::Freed KeyOrder::remove(Span span) {
  Freed freed;
  auto it = key_of_.lower_bound(span.first);
  while (it != key_of_.end() && it->first < span.end) {
    const uint64_t key = it->second;
    const auto after = by_key_.erase(by_key_.find({key, it->first}));
    it = key_of_.erase(it);
    const bool was_oldest = after == by_key_.begin() || std::prev(after)->first != key;
    if (!was_oldest) continue;
    if (after == by_key_.end() || after->first != key)
      freed.keys.push_back(key);
    else if (after->second >= span.end)
      freed.oldest.push_back(after->second);
  }
  return freed;
}

void KeyOrder::erase_blocked(Span span, RangeSet& offsets) const {
  for (auto it = key_of_.lower_bound(span.first); it != key_of_.end() && it->first < span.end; ++it)
    if (by_key_.lower_bound({it->second, Offset(0)})->second != it->first)
      offsets.erase({it->first, it->first + 1});
}

}  // namespace taffrail::queue
