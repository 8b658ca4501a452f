#include "queue/table.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/varint.h"

namespace taffrail::queue {
namespace {

constexpr uint8_t kLostFlag = 1;
constexpr uint8_t kParkingFlag = 2;

void encode_ranges(ByteWriter& out, const RangeMap<Status>& ranges) {
  write_varint(out, static_cast<int64_t>(ranges.ranges()));
  Offset reached;
  ranges.for_each(kAllOffsets, [&](Span span, const Status& status) {
    write_varint(out, span.first - std::exchange(reached, span.end));
    write_varint(out, span.size());
    status.encode(out);
  });
}

void decode_ranges(ByteReader& in, State state, Queue& queue) {
  Offset reached;
  for (int64_t left = read_bounded(in, INT32_MAX); left > 0 && in.ok(); --left) {
    const Offset first = reached + read_bounded(in, queue.next - reached);
    reached = first + read_bounded(in, queue.next - first);
    const Status status = Status::decode(in);
    if (reached == first || status.state != state || queue.first_listed(first) < reached)
      return in.fail();
    queue.set({first, reached}, status);
  }
}

}  // namespace

void Queue::set(Span span, const Status& status) {
  for (const auto& [state, ranges] :
       {std::pair(State::kWaiting, &waiting), std::pair(State::kLocked, &locked),
        std::pair(State::kDying, &dying)}) {
    if (state == status.state)
      ranges->assign(span, status);
    else
      ranges->erase(span);
  }
  if (status.reason == Reason::kCancelled) parking.cancelled.erase(span);
}

Offset Queue::first_unfinished(Offset from) const {
  return std::min(first_listed(from), std::max(from, parking.rule.from));
}

Offset Queue::first_listed(Offset from) const {
  return std::min(
      {next, waiting.first_from(from), locked.first_from(from), dying.first_from(from)});
}

// A limit that is too low gives records up, so it counts too. Bit 5 is left for the topic's config.
uint64_t digest_of(const Config& config) {
  const bool has_letters = !config.dead_letter_topic.empty();
  const unsigned flags = (has_letters ? 1u : 0u) | (config.copies_dead_records ? 2u : 0u) |
                         (config.orders_by_key ? 4u : 0u) | (config.read_committed ? 8u : 0u) |
                         (config.filter.empty() ? 0u : 16u);
  const uint64_t limit = static_cast<uint16_t>(config.delivery_limit ^ 5);
  const auto hash = [](const std::string& text) -> uint64_t {
    return text.empty() ? 0 : XXH3_64bits(text.data(), text.size());
  };
  return (hash(config.filter) ^ hash(config.dead_letter_topic)) << 22 | limit << 6 | flags;
}

uint64_t group_hash(std::string_view group) { return XXH3_64bits(group.data(), group.size()); }

Change restatement_of(const std::string& group, const Queue& queue, uint64_t configs) {
  Change change{.kind = Change::Kind::kRestate,
                .group = group,
                .next = queue.next,
                .serial = queue.serial,
                .configs = configs,
                .parking = queue.parking};
  for (const auto* ranges : {&queue.waiting, &queue.locked, &queue.dying})
    ranges->for_each(kAllOffsets, [&](Span span, const Status& status) {
      change.outcomes.push_back({span, status});
    });
  return change;
}

void Table::apply(const Change& change) {
  if (change.is_order()) fences_[change.coordinator.partition] = change.coordinator;
  if (change.kind == Change::Kind::kDrop) return void(queues_.erase(change.group));
  if (change.makes_queue())
    queues_[change.group] = {.serial = change.serial, .configs = change.configs};
  const auto [it, is_unknown] = queues_.try_emplace(change.group);
  Queue& queue = it->second;
  queue.lost = queue.lost || is_unknown;
  if (queue.lost) return;
  // After a rewind, an update that ends earlier knows nothing of the records that were parked
  // since.
  if (change.next >= queue.next) queue.parking.follow(change.parking);
  change.parking.cancelled.for_each(
      kAllOffsets, [&](Span span, NoValue) { queue.parking.cancelled.assign(span); });
  queue.next = std::max(queue.next, change.next);
  for (const Outcome& outcome : change.outcomes) queue.set(outcome.span, outcome.status);
  queue.trim_cancelled();
}

void Table::lose_all() {
  for (auto& [group, queue] : queues_) queue.lost = true;
}

void Table::rewind(Offset end) {
  for (auto& [group, queue] : queues_) {
    queue.set({end, queue.next}, Status::finished(Reason::kDeleted));
    queue.next = std::min(queue.next, end);
    queue.parking.rewind(end);
  }
}

const Queue* Table::find(std::string_view group) const {
  const auto it = queues_.find(group);
  return it == queues_.end() ? nullptr : &it->second;
}

ByteCount Table::memory_bytes() const {
  ByteCount bytes = 0;
  for (const auto& [group, queue] : queues_) bytes += queue.ranges() * kRangeBytes;
  return bytes;
}

ByteCount Table::encoded_bytes_min() const {
  constexpr ByteCount kFenceBytes = 36;
  constexpr ByteCount kQueueBytesMin = 25;
  constexpr ByteCount kRangeBytesMin = 6;
  ByteCount bytes = fences_.size() * kFenceBytes;
  for (const auto& [group, queue] : queues_)
    bytes += kQueueBytesMin + group.size() +
             (queue.ranges() - queue.parking.cancelled.ranges()) * kRangeBytesMin;
  return bytes;
}

Slice Table::encode() const {
  ByteWriter out;
  out.u32(static_cast<uint32_t>(fences_.size()));
  for (const auto& [partition, fence] : fences_) fence.encode(out);
  out.u32(static_cast<uint32_t>(queues_.size()));
  for (const auto& [group, queue] : queues_) {
    out.sized(group);
    out.i64(queue.serial);
    out.u64(queue.configs);
    write_varint(out, queue.next.value);
    out.u8((queue.lost ? kLostFlag : 0) | (queue.parking.empty() ? 0 : kParkingFlag));
    encode_ranges(out, queue.waiting);
    encode_ranges(out, queue.locked);
    encode_ranges(out, queue.dying);
    if (!queue.parking.empty()) queue.parking.encode(out);
  }
  return Slice(out.view());
}

Result<Table> Table::decode(ByteView bytes) {
  ByteReader in(bytes);
  Table table;
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    const Coordinator fence = Coordinator::decode(in);
    if (!table.fences_.emplace(fence.partition, fence).second) in.fail();
  }
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    const auto [it, is_new] = table.queues_.try_emplace(in.sized_text());
    Queue& queue = it->second;
    queue.serial = in.i64();
    queue.configs = in.u64();
    queue.next = Offset(read_bounded(in, kOffsetLimit.value));
    const uint8_t flags = in.u8();
    if (!is_new || flags > (kLostFlag | kParkingFlag)) in.fail();
    queue.lost = (flags & kLostFlag) != 0;
    for (const State state : {State::kWaiting, State::kLocked, State::kDying})
      decode_ranges(in, state, queue);
    if ((flags & kParkingFlag) != 0) queue.parking = Parking::decode(in);
  }
  if (!in.done()) return fail(Errc::kCorrupt, "the table of a partition's queues is malformed");
  return table;
}

}  // namespace taffrail::queue
