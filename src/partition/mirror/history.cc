#include "partition/mirror/history.h"

#include <tuple>

namespace taffrail {
namespace {

constexpr size_t kMirrorPeriodsMax = 16;

struct MirrorStateWriter {
  ByteWriter& out;
  void operator()(const char*, int64_t value) { out.i64(value); }
  void operator()(const char*, int32_t value) { out.i32(value); }
  void operator()(const char*, bool value) { out.u8(value ? 1 : 0); }
  void operator()(const char*, WallTime value) { out.i64(value.ms); }
  void operator()(const char*, const std::string& value) { out.sized(value); }
  template <class Enum>
  void one_of(const char*, Enum value, Enum, Enum) {
    out.u8(static_cast<uint8_t>(value));
  }
};

struct MirrorStateReader {
  ByteReader& in;
  void operator()(const char*, int64_t& value) { value = in.i64(); }
  void operator()(const char*, int32_t& value) { value = in.i32(); }
  void operator()(const char*, bool& value) { value = in.u8() != 0; }
  void operator()(const char*, WallTime& value) { value.ms = in.i64(); }
  void operator()(const char*, std::string& value) { value = in.sized_text(); }
  template <class Enum>
  void one_of(const char*, Enum& value, Enum first, Enum last) {
    value = static_cast<Enum>(in.u8());
    if (value < first || value > last) in.fail();
  }
};

auto period_of(const MirrorState& state) {
  return std::tuple(state.role, state.since, state.is_forking, state.is_skipping);
}

}  // namespace

void write_mirror_state(ByteWriter& out, const MirrorState& state) {
  MirrorStateWriter writer{out};
  kMirrorStateFields(state, writer);
}

MirrorState read_mirror_state(ByteReader& in) {
  MirrorState state;
  MirrorStateReader reader{in};
  kMirrorStateFields(state, reader);
  return state;
}

void MirrorHistory::add(LogIndex index, const MirrorState& state, bool is_unsure) {
  if (empty() || period_of(periods_.back().state) != period_of(state))
    periods_.push_back({.first = index});
  periods_.back() = {periods_.back().first, index, state, is_unsure};
  if (periods_.size() <= kMirrorPeriodsMax) return;
  periods_[1].first = periods_[0].first;
  periods_.erase(periods_.begin());
}

void MirrorHistory::cut(LogIndex last) {
  while (!empty() && periods_.back().first > last) periods_.pop_back();
  if (empty() || periods_.back().last <= last) return;
  periods_.back().last = last;
  periods_.back().is_unsure = true;
}

void MirrorHistory::encode(ByteWriter& out) const {
  out.u8(static_cast<uint8_t>(periods_.size()));
  for (const Period& period : periods_) {
    out.i64(period.first.value);
    out.i64(period.last.value);
    write_mirror_state(out, period.state);
    out.u8(period.is_unsure ? 1 : 0);
  }
}

MirrorHistory MirrorHistory::decode(ByteReader& in) {
  MirrorHistory history;
  for (size_t left = in.u8(); left > 0 && in.ok(); --left) {
    Period& period = history.periods_.emplace_back();
    period.first = LogIndex(in.i64());
    period.last = LogIndex(in.i64());
    period.state = read_mirror_state(in);
    period.is_unsure = in.u8() != 0;
  }
  return history;
}

}  // namespace taffrail
