#include "queue/parking.h"

#include <utility>

#include "base/varint.h"
#include "queue/change.h"

namespace taffrail::queue {

Offset Parking::parked_from(int64_t due_ms, uint64_t key) const {
  if (rule.by == ParkedBy::kKey) {
    const auto row = keys.find(key);
    return row == keys.end() ? kOffsetLimit : std::max(rule.from, row->second);
  }
  if (due_ms <= 0 || std::cmp_less(due_ms, rule.horizon.value)) return kOffsetLimit;
  if (std::cmp_greater(due_ms, rule.horizon.value)) return rule.from;
  return std::max(rule.from, rule.horizon.offset);
}

void Parking::follow(const Parking& update) {
  rule = update.rule;
  if (rule.by != ParkedBy::kKey) return keys.clear();
  for (const auto& [key, from] : update.keys) {
    if (from == kOffsetLimit)
      keys.erase(key);
    else
      keys[key] = from;
  }
}

void Parking::rewind(Offset end) {
  if (is_on()) rule.from = std::min(rule.from, end);
  rule.horizon.offset = std::min(rule.horizon.offset, end);
  std::erase_if(keys, [&](const auto& row) { return row.second >= end; });
  cancelled.erase({end, kOffsetLimit});
}

void Parking::encode(ByteWriter& out) const {
  out.u8(std::to_underlying(rule.by));
  if (is_on()) {
    write_varint(out, rule.from.value);
    write_varint(out, rule.records);
  }
  if (rule.by == ParkedBy::kTime) {
    out.u64(rule.horizon.value);
    write_varint(out, rule.horizon.offset.value);
  }
  if (rule.by == ParkedBy::kKey) {
    write_varint(out, std::ssize(keys));
    for (const auto& [key, from] : keys) {
      out.u64(key);
      write_varint(out, from.value);
    }
  }
  write_varint(out, static_cast<int64_t>(cancelled.ranges()));
  Offset reached;
  cancelled.for_each(kAllOffsets, [&](Span span, NoValue) {
    write_varint(out, span.first - std::exchange(reached, span.end));
    write_varint(out, span.size());
  });
}

Parking Parking::decode(ByteReader& in) {
  const auto read_offset = [&](Offset after = {}) {
    return after + read_bounded(in, kOffsetLimit - after);
  };
  Parking out{.rule = {static_cast<ParkedBy>(in.u8())}};
  if (out.rule.by > ParkedBy::kKey) in.fail();
  if (out.is_on()) {
    out.rule.from = read_offset();
    out.rule.records = read_bounded(in, kOffsetLimit.value);
  }
  if (out.rule.by == ParkedBy::kTime) out.rule.horizon = {in.u64(), read_offset()};
  if (out.rule.by == ParkedBy::kKey)
    for (int64_t left = read_bounded(in, INT32_MAX); left > 0 && in.ok(); --left) {
      const uint64_t key = in.u64();
      if (!out.keys.emplace(key, read_offset()).second || key == 0) in.fail();
    }
  Offset reached;
  for (int64_t left = read_bounded(in, INT32_MAX); left > 0 && in.ok(); --left) {
    const Offset first = read_offset(reached);
    reached = read_offset(first);
    out.cancelled.assign({first, reached});
  }
  if (out.empty()) in.fail();
  return out;
}

}  // namespace taffrail::queue
