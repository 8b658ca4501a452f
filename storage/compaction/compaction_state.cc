#include "storage/compaction/compaction_state.h"

#include <algorithm>

#include "base/check.h"

namespace taffrail {

Offset CompactionState::expired_at(int64_t now_ms, int64_t retention_ms) const {
  if (now_ms - compacted_at_ms >= retention_ms) return next_offset;
  return now_ms - waiting_since_ms >= retention_ms ? waiting_below : expired_below;
}

void CompactionState::advance(Offset next, int64_t now_ms, int64_t retention_ms) {
  CHECK(next >= next_offset, "the clean point never falls");
  expired_below = expired_at(now_ms, retention_ms);
  next_offset = next;
  compacted_at_ms = std::max<int64_t>(now_ms, 0);
  if (waiting_below > expired_below) return;
  waiting_below = next;
  waiting_since_ms = compacted_at_ms;
}

void CompactionState::encode(ByteWriter& out) const {
  out.i64(number);
  out.u64(file_bytes);
  for (const Offset offset :
       {next_offset, forgotten_below, first_forgettable, expired_below, waiting_below})
    out.i64(offset.value);
  out.i64(waiting_since_ms);
  out.i64(compacted_at_ms);
}

bool CompactionState::decode(ByteReader& in) {
  number = in.i64();
  file_bytes = in.u64();
  for (Offset* offset :
       {&next_offset, &forgotten_below, &first_forgettable, &expired_below, &waiting_below})
    *offset = Offset(in.i64());
  waiting_since_ms = in.i64();
  compacted_at_ms = in.i64();
  return in.ok() && number > 0 && number < INT64_MAX / 2 && file_bytes > 0 &&
         Offset(0) <= expired_below && expired_below <= waiting_below &&
         waiting_below <= next_offset && forgotten_below <= next_offset && waiting_since_ms >= 0 &&
         compacted_at_ms >= 0;
}

}  // namespace taffrail
