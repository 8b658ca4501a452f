#include "partition/saved_state.h"

#include <fmt/core.h>

#include <algorithm>

#include "partition/partition_state.h"

namespace taffrail {
namespace {

constexpr uint16_t kSnapshotFormat = 2;
/// The format with a state machine's data. Partitions without one do not use it.
constexpr uint16_t kSnapshotFormatOfMachine = 3;
/// The format with compaction's two offsets. It is written only if one of them is set.
constexpr uint16_t kSnapshotFormatOfCompaction = 4;
/// The same with queues. It is written only by a partition that has had an order about one.
constexpr uint16_t kSnapshotFormatOfQueues = 5;
/// The same with the openings of the queues.
constexpr uint16_t kSnapshotFormatOfOpenings = 6;
/// The same with the roles of a partition that has been sealed or mirrored.
constexpr uint16_t kSnapshotFormatOfMirrors = 7;
/// The same with the table of a partition that has uploaded objects.
constexpr uint16_t kSnapshotFormatOfTiers = 8;

uint16_t snapshot_format_of(const PartitionState& replica) {
  if (replica.tiering.applied()) return kSnapshotFormatOfTiers;
  if (!replica.mirroring.history().empty()) return kSnapshotFormatOfMirrors;
  if (!replica.queues.openings().empty() && replica.driver.peers_read_level_5)
    return kSnapshotFormatOfOpenings;
  if (!replica.queues.table().empty()) return kSnapshotFormatOfQueues;
  if (std::max(replica.compaction.forget_below(), replica.compaction.aborted_from()) > Offset(0))
    return kSnapshotFormatOfCompaction;
  return replica.machine == nullptr ? kSnapshotFormat : kSnapshotFormatOfMachine;
}

// Every change of a record follows that record in the log, so a replay restores the later offsets.
void cut_queues(SavedState& state, const LogFront& front) {
  const bool has_cold_records =
      !state.tiers.empty() && state.requested_start.start < state.tiers.back().second->local_start;
  state.queues.rewind(front.next_offset);
  for (const auto& [group, opening] : std::exchange(state.openings, {})) {
    if (opening.entry <= front.prefix.index) {
      // A queue may have been opened beyond the end of the log.
      state.queues.apply(
          {.kind = queue::Change::Kind::kUpdate, .group = group, .next = opening.start});
      state.openings.emplace(group, opening);
    } else if (front.start < front.next_offset || has_cold_records) {
      // Should the opening never arrive, the updates of the earlier queue would skip compacted
      // or cold jobs.
      state.queues.lose(group);
    }
  }
}

}  // namespace

Slice encode_state(const PartitionState& replica, Offset begins) {
  ByteWriter out;
  const uint16_t format = snapshot_format_of(replica);
  out.u16(format);
  out.i64(replica.applier.last().index.value);
  out.i64(replica.applier.last().term.value);
  out.i64(begins.value);
  // The table may be large, and is copied only once.
  const Slice table = replica.producers.encode();
  out.u32(static_cast<uint32_t>(table.size()));
  const size_t table_at = out.size();
  const PartitionCommand asked = replica.log_start.requested();
  out.i64(asked.start.value);
  out.i64(asked.first.value);
  if (format >= kSnapshotFormatOfCompaction) {
    out.i64(replica.compaction.forget_below().value);
    out.i64(replica.compaction.aborted_from().value);
    out.u8(replica.machine != nullptr ? 1 : 0);
  }
  if (replica.machine != nullptr) out.sized(replica.machine->save().view());
  if (format >= kSnapshotFormatOfQueues) out.sized(replica.queues.table().encode().view());
  if (format >= kSnapshotFormatOfOpenings) {
    out.u32(static_cast<uint32_t>(replica.queues.openings().size()));
    for (const auto& [group, opening] : replica.queues.openings()) {
      out.sized(group);
      out.i64(opening.entry.value);
      out.i64(opening.start.value);
    }
  }
  if (format >= kSnapshotFormatOfMirrors) replica.mirroring.history().encode(out);
  if (format >= kSnapshotFormatOfTiers) replica.tiering.encode(out);
  return Slice::make(out.size() + table.size(), [&](MutableBytes into) {
    auto at = into.begin();
    for (const ByteView part :
         {out.view().first(table_at), table.view(), out.view().subspan(table_at)})
      at = std::copy(part.begin(), part.end(), at);
  });
}

Result<SavedState> SavedState::decode(const Slice& bytes) {
  ByteReader in(bytes);
  const uint16_t format = in.u16();
  if (in.ok() && (format < 1 || format > kSnapshotFormatOfTiers))
    return fail(
        Errc::kUnsupported,
        fmt::format(
            "the partition's snapshot has format {}, but this version reads only formats up to {}",
            format, kSnapshotFormatOfTiers));
  SavedState state;
  state.last.index = LogIndex(in.i64());
  state.last.term = Term(in.i64());
  state.begins = Offset(in.i64());
  const ByteView table = in.sized();
  if (format >= kSnapshotFormat) {
    state.requested_start.start = Offset(in.i64());
    state.requested_start.first = LogIndex(in.i64());
  }
  bool has_machine = format == kSnapshotFormatOfMachine;
  if (format >= kSnapshotFormatOfCompaction) {
    state.forget_below = Offset(in.i64());
    state.aborted_from = Offset(in.i64());
    has_machine = in.u8() != 0;
  }
  if (has_machine) {
    const size_t size = in.sized().size();
    if (in.ok()) state.machine = bytes.sub(bytes.size() - in.left() - size, size);
  }
  if (format >= kSnapshotFormatOfQueues) state.queues = TRY(queue::Table::decode(in.sized()));
  for (uint32_t left = format >= kSnapshotFormatOfOpenings ? in.u32() : 0; left > 0 && in.ok();
       --left) {
    const std::string group(in.sized_text());
    QueueOpening& opening = state.openings[group];
    opening.entry = LogIndex(in.i64());
    opening.start = Offset(in.i64());
    if (state.queues.find(group) == nullptr || opening.start > queue::kOffsetLimit) in.fail();
  }
  if (format >= kSnapshotFormatOfMirrors) state.mirror = MirrorHistory::decode(in);
  if (format >= kSnapshotFormatOfTiers) {
    const LogIndex entry(in.i64());
    state.tiers.emplace_back(entry, std::make_shared<const TierState>(read_tier_state(in)));
  }
  if (!in.done() || state.begins < Offset(0))
    return fail(Errc::kCorrupt, "a partition's snapshot is truncated or too long");
  TRY(state.producers.decode(table));
  return state;
}

void cut(SavedState& state, const LogFront& front) {
  // The replayed marker of an earlier transaction must not commit the rows that a later one staged.
  for (const auto& [id, producer] : state.producers.applied())
    if (state.machine && producer.open >= front.next_offset)
      state.machine_batches.push_back({{}, make_end_marker({id, producer.epoch, false, 0}, 0)});
  state.last = front.prefix;
  state.producers.cut(front.prefix, front.next_offset);
  state.requested_start.start = std::min(state.requested_start.start, front.start);
  state.requested_start.first = std::min(state.requested_start.first, front.prefix.index + 1);
  state.forget_below = std::min(state.forget_below, front.next_offset);
  state.aborted_from = std::min(state.aborted_from, front.next_offset);
  Tiering::cut(state.tiers, front.prefix.index, front.start);
  cut_queues(state, front);
  state.mirror.cut(front.prefix.index);
}

}  // namespace taffrail
