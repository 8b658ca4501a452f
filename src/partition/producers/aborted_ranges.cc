#include "partition/producers/aborted_ranges.h"

#include <algorithm>

namespace taffrail {

void AbortedRanges::add(AbortedRange added) {
  if (ranges_.empty() || ranges_.back().marker < added.marker) return ranges_.push_back(added);
  const auto at = std::ranges::lower_bound(ranges_, added.marker, {}, &AbortedRange::marker);
  for (auto later = at; later != ranges_.end(); ++later)
    added.stable = std::min({added.stable, later->first, later->stable});
  if (at->marker == added.marker)
    *at = added;
  else
    ranges_.insert(at, added);
}

void AbortedRanges::drop_below(Offset start) {
  while (!ranges_.empty() && ranges_.front().marker < start) ranges_.pop_front();
}

std::vector<AbortedTransaction> AbortedRanges::within(Offset from, Offset end) const {
  std::vector<AbortedTransaction> out;
  for (auto it = std::ranges::lower_bound(ranges_, from, {}, &AbortedRange::marker);
       it != ranges_.end(); ++it) {
    if (it->first < end) out.push_back({it->producer, it->first});
    if (it->stable >= end) break;
  }
  std::ranges::sort(out, {}, &AbortedTransaction::first);
  return out;
}

void AbortedRanges::encode(ByteWriter& out) const {
  out.u32(static_cast<uint32_t>(ranges_.size()));
  for (const AbortedRange& range : ranges_) {
    out.i64(range.producer.value);
    out.i64(range.first.value);
    out.i64(range.marker.value);
    out.i64(range.stable.value);
  }
}

bool AbortedRanges::decode(ByteReader& in) {
  ranges_.clear();
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    AbortedRange range;
    range.producer = ProducerId(in.i64());
    range.first = Offset(in.i64());
    range.marker = Offset(in.i64());
    range.stable = Offset(in.i64());
    if (range.marker < range.first || (!ranges_.empty() && range.marker <= ranges_.back().marker))
      return false;
    ranges_.push_back(range);
  }
  return in.ok();
}

}  // namespace taffrail
