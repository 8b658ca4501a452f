// Which offsets a table of objects reaches.
#pragma once

#include "partition/tier/state.h"

namespace taffrail {

inline bool table_covers(const TierState& state, Offset from, Offset end) {
  return !state.rows.empty() && state.rows.front().base <= from && end <= state.uploaded_end();
}

}  // namespace taffrail
