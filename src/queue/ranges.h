// Ranges of offsets with a value each. Memory and time follow the number of ranges, not of offsets.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "base/ids.h"

namespace taffrail::queue {

/// No queue reaches past this offset, so sums and differences of offsets do not overflow.
inline constexpr Offset kOffsetLimit{INT64_MAX / 2};

/// The offsets from `first` up to, not including, `end`.
struct Span {
  Offset first;
  Offset end;

  bool empty() const { return end <= first; }
  int64_t size() const { return empty() ? 0 : end - first; }
  Span within(Span other) const { return {std::max(first, other.first), std::min(end, other.end)}; }
  bool operator==(const Span&) const = default;
};

inline constexpr Span kAllOffsets{Offset(0), kOffsetLimit};

/// Ranges do not overlap, and neighbours with equal values are one range. Two maps that give each
/// offset the same value are therefore equal.
template <class Value>
class RangeMap {
 public:
  struct Range {
    Span span;
    Value value;
  };

  bool empty() const { return by_end_.empty(); }
  size_t ranges() const { return by_end_.size(); }
  int64_t offsets() const { return offsets_; }

  /// The first range that meets `span`, cut to it.
  std::optional<Range> first_in(Span span) const {
    const auto it = by_end_.upper_bound(span.first);
    if (span.empty() || it == by_end_.end() || it->second.first >= span.end) return std::nullopt;
    return Range{span.within({it->second.first, it->first}), it->second.value};
  }
  /// The first offset of the map at or after `from`; kOffsetLimit if there is none.
  Offset first_from(Offset from) const {
    const auto it = by_end_.upper_bound(from);
    return it == by_end_.end() ? kOffsetLimit : std::max(from, it->second.first);
  }
  bool contains(Offset offset) const { return first_in({offset, offset + 1}).has_value(); }
  /// Calls `visit(Span, Value)` for the ranges that meet `span`, in order and cut to it. The visit
  /// may change the map.
  template <class Visit>
  void for_each(Span span, const Visit& visit) const {
    while (const std::optional<Range> range = first_in(span)) {
      span.first = range->span.end;
      visit(range->span, range->value);
    }
  }

  /// Returns the number of offsets that were removed.
  int64_t erase(Span span) {
    const int64_t before = offsets_;
    auto it = span.empty() ? by_end_.end() : by_end_.upper_bound(span.first);
    while (it != by_end_.end() && it->second.first < span.end) {
      offsets_ -= span.within({it->second.first, it->first}).size();
      if (it->second.first < span.first) by_end_.emplace_hint(it, span.first, it->second);
      if (it->first > span.end) {
        it->second.first = span.end;
        break;
      }
      it = by_end_.erase(it);
    }
    return before - offsets_;
  }

  void assign(Span span, const Value& value = {}) {
    if (span.empty()) return;
    erase(span);
    offsets_ += span.size();
    const auto after = by_end_.upper_bound(span.first);
    if (after != by_end_.begin()) {
      const auto before = std::prev(after);
      if (before->first == span.first && before->second.value == value) {
        span.first = before->second.first;
        by_end_.erase(before);
      }
    }
    if (after != by_end_.end() && after->second.first == span.end && after->second.value == value)
      after->second.first = span.first;
    else
      by_end_.emplace_hint(after, span.end, Item{span.first, value});
  }

  bool operator==(const RangeMap&) const = default;

 private:
  struct Item {
    Offset first;
    Value value;
    bool operator==(const Item&) const = default;
  };
  // Ranges are mostly taken from their front, which leaves this key as it is.
  std::map<Offset, Item> by_end_;
  int64_t offsets_ = 0;
};

struct NoValue {
  bool operator==(const NoValue&) const = default;
};
using RangeSet = RangeMap<NoValue>;

}  // namespace taffrail::queue
