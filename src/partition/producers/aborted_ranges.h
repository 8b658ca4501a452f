// A partition's aborted transactions, which read_committed consumers get with their data (KIP-98).
#pragma once

#include <deque>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace taffrail {

/// What one producer wrote from `first` on, up to its marker, was aborted.
struct AbortedRange {
  ProducerId producer = kNoProducer;
  Offset first;   ///< First offset of the transaction.
  Offset marker;  ///< Offset of its marker.
  Offset stable;  ///< The last stable offset behind that marker: no later range begins before it.
  bool operator==(const AbortedRange&) const = default;
};

/// A transaction of which an answer holds records that never were.
struct AbortedTransaction {
  ProducerId producer = kNoProducer;
  Offset first;
  bool operator==(const AbortedTransaction&) const = default;
};

/// One partition's aborted ranges, in marker order. They do not refer to entries, because they
/// outlive their records, which retention and compaction may remove at different times.
class AbortedRanges {
 public:
  /// Inserts `added` in marker order, and replaces a range with the same marker. The stand-in for a
  /// lost marker may precede markers that are here already. Its `stable` is then lowered to them.
  void add(AbortedRange added);
  /// Forgets ranges below the log start offset `start`.
  void drop_below(Offset start);
  /// The ranges that overlap [`from`, `end`), by first offset: clients go through them in that
  /// order.
  std::vector<AbortedTransaction> within(Offset from, Offset end) const;
  size_t size() const { return ranges_.size(); }
  const std::deque<AbortedRange>& all() const { return ranges_; }
  bool operator==(const AbortedRanges&) const = default;

  void encode(ByteWriter& out) const;
  /// False if `in` is malformed or its markers are out of order.
  bool decode(ByteReader& in);

 private:
  std::deque<AbortedRange> ranges_;
};

}  // namespace taffrail
