// Which records of a partition belong to transactions that were aborted: what a reader of committed
// records has to be told with its data (KIP-98).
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

/// Those of one partition, in the order of their markers. They say nothing of entries: they outlive
/// the records that they speak of, which retention and compaction may take at different times.
class AbortedRanges {
 public:
  void add(const AbortedRange& range) { ranges_.push_back(range); }
  /// Nobody reads below `start` any more.
  void drop_below(Offset start);
  /// Those that reach into [`from`, `end`), by first offset: clients go through them in that order.
  std::vector<AbortedTransaction> within(Offset from, Offset end) const;
  size_t size() const { return ranges_.size(); }
  const std::deque<AbortedRange>& all() const { return ranges_; }
  bool operator==(const AbortedRanges&) const = default;

  void encode(ByteWriter& out) const;
  /// False if what `in` holds is none, or its markers are not in order.
  bool decode(ByteReader& in);

 private:
  std::deque<AbortedRange> ranges_;
};

}  // namespace taffrail
