#include "sim/kafka/checkers/keyed_log.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "partition/command.h"
#include "record/control.h"
#include "record/records.h"
#include "sim/kafka/checkers/facts.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail::sim {
namespace {

constexpr std::string_view kNewestStays = "I-S4 compaction";

// Markers count as records here. A batch that does not read has none.
std::map<Offset, client::Record> records_in(const Entry& entry) {
  std::map<Offset, client::Record> out;
  const Result<BatchView> batch = BatchView::parse(entry.payload);
  if (entry.meta.kind != EntryKind::kBatch || !batch || !batch->check_crc()) return out;
  Result<RecordWalk> walk = RecordWalk::open(*batch);
  while (walk) {
    std::optional<RecordView> stored = walk->next().value_or(std::nullopt);
    if (!stored) break;
    client::Record& record = out[stored->offset];
    if (stored->key) record.key = as_text(*stored->key);
    if (stored->value) record.value = as_text(*stored->value);
    record.timestamp_ms = stored->timestamp;
  }
  return out;
}

}  // namespace

Result<std::vector<Entry>> read_whole(Task& task, std::shared_ptr<CompactedFile> file) {
  std::vector<Entry> all;
  while (file) {
    const std::vector<Entry> more =
        TRY(file->read_entries(task, all.empty() ? LogIndex{} : all.back().meta.index + 1));
    if (more.empty()) break;
    all.insert(all.end(), more.begin(), more.end());
  }
  return all;
}

Result<std::vector<Entry>> read_for_replay(Task& task, Log& log, LogIndex last) {
  // While a snapshot is being installed, the log begins after the last applied entry.
  if (log.start_offset() > Offset(0) || last < log.prefix().index) return fail(Errc::kOutOfRange);
  LogIndex next = log.first_index();
  std::vector<Entry> all = TRY(read_whole(task, log.compacted()));
  while (next <= last) {
    const std::vector<Entry> more = TRY(log.read_entries(task, next, 1_MiB, 1000));
    if (more.empty()) return fail(Errc::kOutOfRange);
    all.insert(all.end(), more.begin(), more.end());
    next = more.back().meta.index + 1;
  }
  std::erase_if(all, [last](const Entry& entry) {
    return entry.meta.index > last || entry.meta.kind != EntryKind::kBatch;
  });
  return all;
}

KeyedLog::KeyedLog(const AppliedLog& applied, std::span<const Entry> cut_off) {
  std::multimap<ProducerId, Offset> lost_markers;
  for (const Entry& entry : cut_off) {
    if (entry.meta.kind == EntryKind::kCommand)
      if (const auto command = PartitionCommand::decode(entry.payload);
          command && command->kind == PartitionCommand::Kind::kForget)
        forget_below_ = std::max(forget_below_, command->start);
    if (entry.meta.kind != EntryKind::kBatch) continue;
    if (const auto marker = read_end_marker(BatchView::parse(entry.payload).value()))
      lost_markers.emplace(marker->producer, entry.meta.base_offset);
  }
  std::map<ProducerId, std::vector<Item*>> open;
  std::map<ProducerId, LogIndex> last_batch;
  bool follows = false;
  const auto apply = [&](const PartitionCommand& command) {
    using enum PartitionCommand::Kind;
    if (command.kind == kForget) forget_below_ = std::max(forget_below_, command.start);
    if (command.kind == kMirror) follows = command.mirror->role == MirrorRole::kFollowing;
    if (command.kind != kExpireProducers || !follows) return;
    // The judge of mirrors checks that the source has committed these (I-F1).
    for (const auto& [id, newest] : command.producers)
      if (last_batch[id] == newest.index)
        for (Item* ended : std::exchange(open[id], {})) ended->fate = Fate::kCommitted;
  };
  for (const auto& [index, entry] : applied) {
    if (entry.meta.kind == EntryKind::kCommand)
      if (const auto command = PartitionCommand::decode(entry.payload)) apply(*command);
    for (auto& [offset, record] : records_in(entry)) {
      const BatchView batch = *BatchView::parse(entry.payload);
      Item& item = items_[offset] = {std::move(record)};
      if (const std::optional<EndMarker> marker = read_end_marker(batch)) {
        item.fate = Fate::kMarker;
        for (Item* ended : std::exchange(open[marker->producer], {})) {
          ended->fate = marker->commit ? Fate::kCommitted : Fate::kAborted;
          ended->marker = offset;
        }
      } else if (batch.is_transactional()) {
        item.fate = Fate::kOpen;
        for (auto [lost, end] = lost_markers.equal_range(batch.producer_id()); lost != end; ++lost)
          if (offset < lost->second) undecided_.insert(item.record.key);
        open[batch.producer_id()].push_back(&item);
        last_batch[batch.producer_id()] = index;
      }
    }
  }
  std::map<std::string, Item*> newest;
  for (auto& [offset, item] : items_)
    if (item.fate == Fate::kCommitted && item.record.key)
      if (Item* older = std::exchange(newest[*item.record.key], &item)) older->replaced_at = offset;
}

bool KeyedLog::must_stay(Offset offset, const Item& item, Offset end) const {
  if (item.fate == Fate::kAborted || item.replaced_at < end) return false;
  if (undecided_.contains(item.record.key)) return false;
  const bool forgettable = item.fate == Fate::kMarker || (item.record.key && !item.record.value);
  return !forgettable || offset >= forget_below_;
}

std::string_view KeyedLog::Item::kind() const {
  return fate == Fate::kMarker ? "transaction marker" : record.value ? "record" : "tombstone";
}

std::string KeyedLog::why_it_stays(const Item& item) const {
  if (item.fate == Fate::kMarker || !item.record.value)
    return fmt::format("although the log allows that only below offset {}", forget_below_.value);
  if (item.fate == Fate::kOpen) return "whose transaction is still open";
  return "although no committed record of its key replaces it there";
}

std::optional<Violation> KeyedLog::check_given(Offset offset, const client::Record& record) const {
  const auto it = items_.find(offset);
  if (it == items_.end())
    return violated(kNewestStays,
                    "there is a record at offset {}, but no replica has applied one there",
                    offset.value)
        .about(record_at(offset.value));
  if (it->second.record != record)
    return violated(kNewestStays, "the record at offset {} is not the one that was written",
                    offset.value)
        .about(record_at(offset.value));
  if (it->second.fate == Fate::kAborted || it->second.fate == Fate::kOpen)
    return violated(kNewestStays,
                    "the record at offset {} is kept or read as committed, but its transaction {}",
                    offset.value,
                    it->second.fate == Fate::kOpen
                        ? "is open"
                        : fmt::format("was aborted at offset {}", it->second.marker.value))
        .about(record_at(offset.value));
  return std::nullopt;
}

std::optional<Violation> KeyedLog::check_is_newest(Offset offset, Offset end) const {
  const Offset newer = items_.at(offset).replaced_at;
  if (newer >= end) return std::nullopt;
  if (!items_.at(newer).record.value)
    return violated("I-S17 no return",
                    "the record at offset {} was deleted by the tombstone at offset {}, but is "
                    "still there after compaction",
                    offset.value, newer.value)
        .about(record_at(offset.value))
        .about(record_at(newer.value));
  return violated(kNewestStays,
                  "the record at offset {} was replaced by the one at offset {}, but is still "
                  "there after compaction up to {}",
                  offset.value, newer.value, end.value)
      .about(record_at(offset.value))
      .about(record_at(newer.value));
}

std::optional<Violation> KeyedLog::check_file(std::span<const Entry> file, Offset start,
                                              Offset clean_point) const {
  std::map<Offset, client::Record> held;
  Offset reached;
  for (const Entry& entry : file) {
    if (entry.meta.base_offset < reached)
      return violated(kNewestStays, "offsets fall at entry {}", entry.meta.index.value)
          .about(entry_at(entry.meta.index.value));
    if (entry.meta.kind == EntryKind::kBatch) reached = entry.meta.next_offset();
    held.merge(records_in(entry));
  }
  if (reached != clean_point)
    return violated(kNewestStays, "the last batch ends at {}, before the clean point {}",
                    reached.value, clean_point.value)
        .about(record_at(clean_point.value - 1));
  for (const auto& [offset, record] : held) {
    if (offset < start || undecided_.contains(record.key)) continue;
    if (auto wrong = check_given(offset, record)) return wrong;
    // A pass keeps a batch that is too large to decompress, and then also its tombstone.
    const bool is_kept_whole = record.value && record.value->size() > 32_MiB &&
                               held.contains(items_.at(offset).replaced_at);
    if (auto wrong = check_is_newest(offset, clean_point); wrong && !is_kept_whole) return wrong;
    const Offset marker = items_.at(offset).marker;
    if (marker != kNoOffset && marker < clean_point && !held.contains(marker))
      return violated(kNewestStays,
                      "compaction kept the record at offset {}, but removed its transaction marker "
                      "at offset {}",
                      offset.value, marker.value)
          .about(record_at(offset.value))
          .about(record_at(marker.value));
  }
  for (auto it = items_.lower_bound(start); it != items_.end() && it->first < clean_point; ++it)
    if (must_stay(it->first, it->second, clean_point) && !held.contains(it->first))
      return violated(kNewestStays, "compaction up to offset {} removed the {} at offset {}, {}",
                      clean_point.value, it->second.kind(), it->first.value,
                      why_it_stays(it->second))
          .about(record_at(it->first.value));
  return std::nullopt;
}

std::optional<Violation> KeyedLog::check_poll(
    Offset from, Offset next, std::span<const client::ConsumedRecord> records) const {
  std::set<Offset> given;
  for (const client::ConsumedRecord& r : records) {
    if (auto wrong = check_given(r.offset, {r.key, r.value, {}, r.timestamp_ms})) return wrong;
    given.insert(r.offset);
  }
  for (auto it = items_.lower_bound(from); it != items_.end() && it->first < next; ++it)
    if (it->second.fate != Fate::kMarker && must_stay(it->first, it->second, Offset(INT64_MAX)) &&
        !given.contains(it->first))
      return violated("poll-skip", "a fetch of offsets {}..{} skipped the {} at offset {}, {}",
                      from.value, next.value - 1, it->second.kind(), it->first.value,
                      why_it_stays(it->second))
          .about(record_at(it->first.value));
  return std::nullopt;
}

std::optional<Violation> KeyedLog::check_map(
    Offset start, Offset end, std::span<const client::ConsumedRecord> records) const {
  if (auto wrong = check_poll(start, end, records)) return wrong;
  std::set<std::string> seen;
  for (const client::ConsumedRecord& record : records | std::views::reverse)
    if (record.offset >= start && record.key && seen.insert(*record.key).second && record.value)
      if (auto wrong = check_is_newest(record.offset, end)) return wrong;
  return std::nullopt;
}

std::optional<Violation> KeyedLog::check_acknowledged(Offset offset,
                                                      const client::Record& record) const {
  const auto it = items_.find(offset);
  if (it != items_.end() && it->second.record.key == record.key &&
      it->second.record.value == record.value)
    return std::nullopt;
  return violated("lost-write",
                  "a record was acknowledged at offset {}, but no replica has applied it there",
                  offset.value)
      .about(record_at(offset.value));
}

std::optional<Violation> KeyedLog::check_values_unique() const {
  std::map<std::string_view, Offset> first_at;
  for (const auto& [offset, item] : items_)
    if (item.fate == Fate::kCommitted && item.record.value)
      if (const auto [first, fresh] = first_at.emplace(*item.record.value, offset); !fresh)
        return violated("duplicate", "one record is at offset {} and at offset {}",
                        first->second.value, offset.value)
            .about(record_at(offset.value))
            .about(record_at(first->second.value));
  return std::nullopt;
}

}  // namespace taffrail::sim
