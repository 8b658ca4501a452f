// The part of a topic that may satisfy a query's conditions. SQLite still checks each condition on
// each row, so a narrowing may be too wide, but never too narrow.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "query/datum.h"

namespace taffrail::query {

/// A set of integers from 0 on.
class Numbers {
 public:
  /// From `begin` up to, not including, `end`.
  struct Span {
    int64_t begin = 0;
    int64_t end = INT64_MAX;
    auto operator<=>(const Span&) const = default;
  };
  enum Comparison : uint8_t { kEqual, kLess, kAtMost, kGreater, kAtLeast };

  /// All of them.
  Numbers() : spans_(1) {}
  /// The union of spans, which may be empty and overlap.
  explicit Numbers(std::vector<Span> spans);
  /// The integers n for which `n comparison bound` is true. `bound` has had numeric affinity.
  static Span satisfying(Comparison comparison, const Datum& bound);

  void intersect(const Numbers& other);
  bool empty() const { return spans_.empty(); }
  /// The consecutive members that come first from `least` on; nothing if there are none.
  std::optional<Span> next_from(int64_t least) const;
  bool contains(int64_t number) const;
  int64_t count() const;
  bool operator==(const Numbers&) const = default;

 private:
  std::vector<Span> spans_;  ///< Sorted, apart and not empty.
};

struct Narrowing {
  Numbers partitions;
  Numbers offsets;
  /// No matching record has an earlier timestamp. 0 stands for any. A latest time narrows nothing,
  /// because timestamps are unordered.
  int64_t since_ms = 0;

  bool empty() const { return partitions.empty() || offsets.empty(); }
  /// Drops each bound in which `other` differs, and returns whether there was any.
  bool widen_for(const Narrowing& other);
};

}  // namespace taffrail::query
