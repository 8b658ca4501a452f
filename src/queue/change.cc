#include "queue/change.h"

#include <fmt/core.h>

#include <array>
#include <utility>

#include "base/key_bytes.h"
#include "base/varint.h"

namespace taffrail::queue {

std::string_view reason_name(Reason reason) {
  constexpr std::array<std::string_view, kReasons + 2> kNames{
      "none",          "accepted",    "gap",       "rejected",  "exhausted",
      "dead_lettered", "deleted",     "compacted", "aborted",   "marker",
      "filtered",      "other_group", "cancelled", "postponed", "returned"};
  return kNames[static_cast<size_t>(reason)];
}

std::string_view state_name(State state) {
  constexpr std::array<std::string_view, 4> kNames{"waiting", "locked", "dying", "finished"};
  return kNames[static_cast<size_t>(state)];
}

int64_t read_bounded(ByteReader& in, int64_t max) {
  const int64_t value = read_varint64(in);
  if (value >= 0 && value <= max) return value;
  in.fail();
  return 0;
}

void Status::encode(ByteWriter& out) const {
  out.u8(static_cast<uint8_t>(static_cast<int>(state) << 6 | static_cast<int>(reason)));
  if (state == State::kFinished) return;
  write_varint(out, deliveries);
  write_varint(out, failures);
  write_varint(out, time_ms);
}

Status Status::decode(ByteReader& in) {
  const uint8_t both = in.u8();
  Status status{static_cast<State>(both >> 6), static_cast<Reason>(both & 63)};
  const bool has_reason = status.state == State::kDying || status.state == State::kFinished;
  const bool fits = (both & 63u) < kReasons
                        ? has_reason == (status.reason != Reason::kNone)
                        : status.state == State::kWaiting && status.reason <= Reason::kReturned;
  if (!fits) in.fail();
  if (!in.ok()) return {};
  if (status.state == State::kFinished) return status;
  status.deliveries = static_cast<int16_t>(read_bounded(in, INT16_MAX));
  status.failures = static_cast<int16_t>(read_bounded(in, INT16_MAX));
  status.time_ms = read_bounded(in, INT64_MAX);
  return status;
}

void Coordinator::encode(ByteWriter& out) const {
  write_key(out, partition);
  if (revision > 0) out.i64(-revision);
  out.i64(applied.index.value);
  out.i64(applied.term.value);
}

Coordinator Coordinator::decode(ByteReader& in) {
  Coordinator coordinator;
  coordinator.partition = read_key(in);
  int64_t number = in.i64();
  if (number < 0 && number != INT64_MIN) coordinator.revision = -std::exchange(number, in.i64());
  if (number < 0) in.fail();
  coordinator.applied.index = LogIndex(number);
  coordinator.applied.term = Term(in.i64());
  return coordinator;
}

void Change::encode(ByteWriter& out) const {
  out.u8(static_cast<uint8_t>(kind));
  out.sized(group);
  if (kind != Kind::kDrop) write_varint(out, next.value);
  if (makes_queue()) {
    out.i64(serial);
    out.u64(configs);
  }
  if (is_order()) return coordinator.encode(out);
  write_varint(out, std::ssize(outcomes));
  for (const Outcome& outcome : outcomes) {
    write_varint(out, next - outcome.span.first);
    write_varint(out, outcome.span.size());
    outcome.status.encode(out);
  }
  if (!parking.empty()) parking.encode(out);
}

Result<Change> Change::decode(ByteView bytes) {
  ByteReader in(bytes);
  Change change;
  change.kind = static_cast<Kind>(in.u8());
  if (in.ok() && (change.kind < Kind::kUpdate || change.kind > Kind::kRestate))
    return fail(Errc::kUnsupported, fmt::format("the change of a queue has the unknown kind {}",
                                                static_cast<int>(change.kind)));
  change.group = in.sized_text();
  if (change.kind != Kind::kDrop) change.next = Offset(read_bounded(in, kOffsetLimit.value));
  if (change.makes_queue()) {
    change.serial = in.i64();
    change.configs = in.u64();
  }
  if (change.is_order()) change.coordinator = Coordinator::decode(in);
  int64_t left = change.is_order() ? 0 : read_bounded(in, INT32_MAX);
  for (; left > 0 && in.ok(); --left) {
    const Offset first = change.next - read_bounded(in, change.next.value);
    const Span span{first, first + read_bounded(in, change.next - first)};
    if (span.empty()) in.fail();
    change.outcomes.push_back({span, Status::decode(in)});
  }
  if (!change.is_order() && in.ok() && !in.done()) change.parking = Parking::decode(in);
  if (!in.done()) return fail(Errc::kCorrupt, "the change of a queue is malformed");
  return change;
}

std::string Change::text() const {
  if (kind == Kind::kDrop) return "dropped";
  if (kind == Kind::kOpen) return fmt::format("opened at {} with serial {}", next.value, serial);
  std::string out = kind == Kind::kRestate ? "in full: " : "";
  for (const auto& [span, status] : outcomes) {
    out += fmt::format("{}", span.first.value);
    if (span.size() > 1) out += fmt::format("..{}", span.end.value - 1);
    out += fmt::format(" {}", state_name(status.state));
    if (status.reason != Reason::kNone) out += fmt::format(" ({})", reason_name(status.reason));
    out += ", ";
  }
  if (parking.is_on())
    out +=
        fmt::format("{} parked by {} from {}, ", parking.rule.records,
                    parking.rule.by == ParkedBy::kTime ? "time" : "key", parking.rule.from.value);
  return out + fmt::format("next {}", next.value);
}

}  // namespace taffrail::queue
