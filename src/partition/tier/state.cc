#include "partition/tier/state.h"

namespace taffrail {

void write_tier_rows(ByteWriter& out, const std::vector<TierRow>& rows) {
  out.u32(static_cast<uint32_t>(rows.size()));
  for (const TierRow& row : rows) {
    out.u8(row.level);
    out.i64(row.object.generation);
    out.i64(row.object.end.value);
    out.u64(row.object.random);
    out.i64(row.spare.generation);
    out.i64(row.spare.end.value);
    out.u64(row.spare.random);
    out.i64(row.base.value);
    out.i64(row.end.value);
    out.i64(row.bytes_through);
    out.i64(row.newest_ms);
    out.i64(row.aged_from_ms);
  }
}

std::vector<TierRow> read_tier_rows(ByteReader& in) {
  std::vector<TierRow> rows;
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    TierRow& row = rows.emplace_back();
    row.level = in.u8();
    row.object.generation = in.i64();
    row.object.end.value = in.i64();
    row.object.random = in.u64();
    row.spare.generation = in.i64();
    row.spare.end.value = in.i64();
    row.spare.random = in.u64();
    row.base.value = in.i64();
    row.end.value = in.i64();
    row.bytes_through = in.i64();
    row.newest_ms = in.i64();
    row.aged_from_ms = in.i64();
  }
  return rows;
}

void write_tier_state(ByteWriter& out, const TierState& state) {
  out.u64(state.line);
  out.i64(state.generation);
  out.i64(state.compacted_end.value);
  out.i64(state.began_ms);
  out.i64(state.local_start.value);
  out.i64(state.local_first.value);
  out.i64(state.borrowed_end.value);
  out.i64(state.copied_end.value);
  out.sized(state.source);
  out.sized(state.source_folder);
  write_tier_rows(out, state.rows);
}

TierState read_tier_state(ByteReader& in) {
  TierState state;
  state.line = in.u64();
  state.generation = in.i64();
  state.compacted_end.value = in.i64();
  state.began_ms = in.i64();
  state.local_start.value = in.i64();
  state.local_first.value = in.i64();
  state.borrowed_end.value = in.i64();
  state.copied_end.value = in.i64();
  state.source = in.sized_text();
  state.source_folder = in.sized_text();
  state.rows = read_tier_rows(in);
  return state;
}

}  // namespace taffrail
