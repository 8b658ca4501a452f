#include "query/narrowing.h"

#include <algorithm>
#include <cmath>

namespace taffrail::query {
namespace {

int64_t clamped_integer(Real whole) {
  constexpr auto kBeyond = static_cast<Real>(INT64_MAX);
  return whole < 0 ? -1 : whole >= kBeyond ? INT64_MAX : static_cast<int64_t>(whole);
}

}  // namespace

Numbers::Numbers(std::vector<Span> spans) {
  std::ranges::sort(spans);
  for (Span span : spans) {
    span.begin = std::max<int64_t>(span.begin, 0);
    if (span.begin >= span.end) continue;
    if (!spans_.empty() && span.begin <= spans_.back().end)
      spans_.back().end = std::max(spans_.back().end, span.end);
    else
      spans_.push_back(span);
  }
}

Numbers::Span Numbers::satisfying(Comparison comparison, const Datum& bound) {
  if (bound.type == Datum::kNull) return {0, 0};
  // Every number is less than every text and BLOB.
  int64_t below = bound.type == Datum::kInteger ? bound.integer : INT64_MAX;
  int64_t above = below;
  if (bound.type == Datum::kReal) {
    below = clamped_integer(std::floor(bound.real));
    above = clamped_integer(std::ceil(bound.real));
  }
  const int64_t after = below == INT64_MAX ? below : below + 1;
  if (comparison == kEqual) return {above, after};
  if (comparison == kLess || comparison == kAtMost) return {0, comparison == kLess ? above : after};
  return {comparison == kGreater ? after : above, INT64_MAX};
}

void Numbers::intersect(const Numbers& other) {
  std::vector<Span> both;
  for (const Span& span : spans_)
    for (auto next = other.next_from(span.begin); next && next->begin < span.end;
         next = other.next_from(next->end))
      both.push_back({next->begin, std::min(next->end, span.end)});
  spans_ = std::move(both);
}

std::optional<Numbers::Span> Numbers::next_from(int64_t least) const {
  const auto found = std::ranges::upper_bound(spans_, least, {}, &Span::end);
  if (found == spans_.end()) return std::nullopt;
  return Span{std::max(found->begin, least), found->end};
}

bool Numbers::contains(int64_t number) const {
  const std::optional<Span> next = next_from(number);
  return next && next->begin == number;
}

int64_t Numbers::count() const {
  int64_t count = 0;
  for (const Span& span : spans_) count += span.end - span.begin;
  return count;
}

bool Narrowing::widen_for(const Narrowing& other) {
  bool widened = false;
  const auto widen = [&]<class Bound>(Bound& own, const Bound& its) {
    if (own == its || own == Bound()) return;
    own = Bound();
    widened = true;
  };
  widen(partitions, other.partitions);
  widen(offsets, other.offsets);
  widen(since_ms, other.since_ms);
  return widened;
}

}  // namespace taffrail::query
