// Bytes may be damaged on their way from the store, so one bad read does not show a damaged object.
#pragma once

#include "base/result.h"

namespace taffrail::tier {

/// Calls `read` until it gives something other than kCorrupt, three times at most.
template <class Read>
auto unless_garbled(const Read& read) {
  auto got = read();
  for (int reads = 1; reads < 3 && !got && got.error().code == Errc::kCorrupt; ++reads)
    got = read();
  return got;
}

}  // namespace taffrail::tier
