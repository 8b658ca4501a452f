#include "partition/stand_ins.h"

#include <algorithm>

#include "partition/command.h"
#include "record/builder.h"

namespace taffrail {
namespace {

// The markers, and empty batches for the offsets between them.
std::vector<Entry> batches_of_gap(const LogGap& gap, const std::map<Offset, EndMarker>& markers) {
  std::vector<Entry> entries;
  for (Offset at = gap.base_offset; at < gap.next_offset; at = entries.back().meta.next_offset()) {
    const auto marker = markers.lower_bound(at);
    const Offset end = marker == markers.end() ? gap.next_offset : marker->first;
    const auto count = static_cast<int32_t>(std::clamp<int64_t>(end - at, 1, INT32_MAX));
    const Slice batch =
        end == at
            ? make_end_marker(marker->second, gap.max_timestamp)
            : BatchBuilder({.max_timestamp_ms = gap.max_timestamp, .last_offset_delta = count - 1})
                  .finish();
    set_base_offset(batch.mutable_view(), at);
    set_leader_epoch(batch.mutable_view(), static_cast<int32_t>(gap.term.value));
    const LogIndex index = gap.first + static_cast<int64_t>(entries.size());
    entries.push_back({{index, gap.term, EntryKind::kBatch, at, count, gap.max_timestamp}, batch});
  }
  return entries;
}

// Markers that fill a whole empty batch free its index, so the shortest batch is taken first.
std::optional<Offset> place_for_marker(const std::vector<Entry>& batches,
                                       const std::map<Offset, EndMarker>& placed, Offset limit) {
  const EntryMeta* best = nullptr;
  for (const Entry& entry : batches)
    if (entry.meta.base_offset < limit && !placed.contains(entry.meta.base_offset) &&
        (best == nullptr || entry.meta.offset_count < best->offset_count))
      best = &entry.meta;
  return best == nullptr ? std::nullopt : std::optional(best->base_offset);
}

}  // namespace

Offset LostMarkers::limit_of(const EndMarker& marker) const {
  const auto next = ended_before.find(marker.producer);
  return next == ended_before.end() ? Offset(INT64_MAX) : next->second;
}

Result<StandIns> make_stand_ins(const LogGap& gap, const LostMarkers& markers) {
  const auto indexes = static_cast<size_t>(gap.end - gap.first);
  std::map<Offset, EndMarker> placed = markers.known;
  StandIns out{batches_of_gap(gap, placed)};
  if (out.entries.size() > indexes || gap.next_offset < gap.base_offset)
    return fail(Errc::kCorrupt, "the entries around the damage contradict each other");
  // A guessed marker must not take the last index at which a queue may have changed.
  const size_t batches_max =
      std::max(out.entries.size(), indexes - (markers.may_have_queues ? 1 : 0));
  for (const EndMarker& marker : markers.possible) {
    const std::optional<Offset> at =
        place_for_marker(out.entries, placed, markers.limit_of(marker));
    if (!at) break;
    placed.emplace(*at, marker);
    std::vector<Entry> batches = batches_of_gap(gap, placed);
    if (batches.size() > (out.markers_placed < markers.certain ? indexes : batches_max)) break;
    out.entries = std::move(batches);
    ++out.markers_placed;
  }
  PartitionCommand command;
  command.kind = PartitionCommand::Kind::kGiveUp;
  const Slice payload = command.encode();
  for (LogIndex index = gap.first + static_cast<int64_t>(out.entries.size()); index < gap.end;
       ++index)
    out.entries.push_back({{index, gap.term, EntryKind::kCommand, gap.next_offset}, payload});
  return out;
}

bool displaces_marker(const EntryMeta& last, LogGap gap, const LostMarkers& markers) {
  if (markers.may_have_begin && last.index + 1 == gap.end) return true;
  if (markers.known.empty()) return false;
  gap.first = last.index + 1;
  gap.base_offset = last.next_offset();
  return markers.known.begin()->first < gap.base_offset ||
         std::ssize(batches_of_gap(gap, markers.known)) > gap.end - gap.first;
}

bool may_be_stand_in(const Entry& entry) {
  if (entry.meta.kind == EntryKind::kCommand) {
    const Result<PartitionCommand> command = PartitionCommand::decode(entry.payload);
    return command && command->kind == PartitionCommand::Kind::kGiveUp;
  }
  if (entry.meta.kind != EntryKind::kBatch) return false;
  const Result<BatchView> batch = BatchView::parse(entry.payload);
  if (!batch) return false;
  const std::optional<EndMarker> marker = read_end_marker(*batch);
  return marker ? marker->coordinator_epoch == 0
                : batch->record_count() == 0 && !batch->has_producer();
}

}  // namespace taffrail
