// A place in a partition as an operator names it.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/ids.h"

namespace taffrail::admin {

struct Place {
  enum Kind : uint8_t { kStart, kEnd, kOffset, kBeforeEnd, kTime };
  Kind kind = kStart;
  int64_t value = 0;  ///< The offset, how many before the end, or ms since 1970.
};

/// The offset that `place` means in a log from `begin` to `end`. As in Kafka's tools, a place
/// outside the log means its nearer end. `at_time` is used for kTime: the first offset of that time
/// or later, or kNoOffset if there is none.
inline Offset offset_of(const Place& place, Offset begin, Offset end, Offset at_time) {
  switch (place.kind) {
    case Place::kStart:
      return begin;
    case Place::kEnd:
      return end;
    case Place::kOffset:
      return std::clamp(Offset(place.value), begin, end);
    case Place::kBeforeEnd:
      return std::max(begin, Offset(std::max<int64_t>(end.value - place.value, 0)));
    case Place::kTime:
      break;
  }
  return at_time == kNoOffset ? end : std::clamp(at_time, begin, end);
}

}  // namespace taffrail::admin
