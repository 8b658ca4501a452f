#include "storage/log/log.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/checkpointer.h"
#include "storage/compaction/compacted_file.h"
#include "storage/log/tail_cache.h"
#include "storage/notes.h"
#include "storage/store.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

const NoteKind kNoteLogStart("log.start");

}  // namespace

Log::Log(Store& store, PartitionKey key, uint32_t slot)
    : store_(store),
      key_(key),
      slot_(slot),
      directory_(fmt::format("{}/logs/{}", store.options().directory, key.text())),
      segment_bytes_(store.options().segment_bytes) {}

Log::~Log() = default;

std::string Log::name() const {
  if (key_ == kMetadataPartition) return "__cluster_metadata-0";
  return name_.empty() ? key_.text() : name_;
}

// Retention by size uses these sums: an underflow would delete everything.
void Log::take(ByteCount& sum, ByteCount bytes) const {
  CHECK(sum >= bytes, fmt::format("{} counts {} bytes, and {} go", key_.text(), sum, bytes));
  sum -= bytes;
}

const Log::Tail* Log::tail_at(LogIndex index) const {
  if (tail_.empty() || index < tail_.front().meta.index || index > tail_.back().meta.index)
    return nullptr;
  return &tail_[static_cast<size_t>(index - tail_.front().meta.index)];
}

Log::Tail* Log::tail_at(LogIndex index) {
  return const_cast<Tail*>(std::as_const(*this).tail_at(index));
}

// --- Writing. ---

void Log::track_entry(const EntryMeta& meta, const Slice& payload) {
  if (terms_.empty() || terms_.back().term != meta.term)
    terms_.push_back({meta.index, meta.term, meta.base_offset});
  if (meta.kind == EntryKind::kConfig) configs_.push_back({meta, payload});
  last_ = meta.id();
  next_offset_ = meta.next_offset();
}

// An entry with a `place` comes without its payload.
void Log::push_tail(Entry entry, WalSequence original, uint32_t crc, const DataPlace& place) {
  const EntryMeta meta = entry.meta;
  CHECK(tail_.empty() || tail_.back().meta.index + 1 == meta.index,
        "entries of the tail are found by their distance from its front");
  const bool in_memory = place.file == 0;
  const uint32_t size = !in_memory ? place.size : static_cast<uint32_t>(entry.payload.size());
  track_entry(meta, entry.payload);
  if (in_memory)
    entry.payload = store_.cache().add(slot_, meta.index, original, std::move(entry.payload));
  else
    placed_.push_back({meta.index, place});
  tail_.push_back({.meta = meta,
                   .payload = std::move(entry.payload),
                   .sequence = original,
                   .at = {},
                   .size = size,
                   .crc = crc,
                   .in_memory = in_memory});
  uncommitted_bytes_ += size;
  uncommitted_batch_bytes_ += tail_.back().batch_size();
  unflushed_batch_bytes_ += tail_.back().batch_size();
}

WalSequence Log::append(std::span<const Entry> entries) {
  if (entries.empty()) return last_sequence_;

  WalSequence sequence = store_.wal().last();
  for (const Entry& entry : entries) {
    const EntryMeta& meta = entry.meta;
    CHECK(meta.index == last_.index + 1, "I-S2 entries continue the log");
    CHECK(meta.base_offset == next_offset_ && meta.offset_count >= 0,
          "I-S2 offsets continue the log");
    CHECK(meta.term >= last_.term, "terms never fall along a log");
    CHECK(meta.kind == EntryKind::kBatch || meta.offset_count == 0, "only batches take offsets");
    const uint32_t crc = entry.crc ? *entry.crc : crc32c(entry.payload.view());
    ++sequence;
    push_tail(entry, sequence, crc);
    last_sequence_ = store_.wal().append(WalFrame{.kind = FrameKind::kEntry,
                                                  .key = key_,
                                                  .meta = meta,
                                                  .payload = entry.payload,
                                                  .payload_crc = crc,
                                                  .original = {},
                                                  .slot = slot_,
                                                  .sequence = {}});
    follow_config();
  }

  CHECK(last_sequence_ == sequence, "sequences are given out in order");
  store_.cache().evict();
  return last_sequence_;
}

void Log::pop_back_tail() {
  CHECK(!tail_.empty(), "the tail has an entry to cut");
  Tail& back = tail_.back();
  if (back.in_memory) store_.cache().remove(back.size);
  CHECK(back.meta.index > committed_, "I-R4 committed stays");
  take(uncommitted_bytes_, back.size);
  take(uncommitted_batch_bytes_, back.batch_size());
  take(unflushed_batch_bytes_, back.batch_size());
  tail_.pop_back();
}

Result<WalSequence> Log::truncate_from(LogIndex from) {
  if (from <= committed_ || from <= prefix_.index)
    return fail(
        Errc::kInvalid,
        fmt::format(
            "I-R4 committed stays: cannot truncate {} from entry {}, because entry {} is committed",
            key_.text(), from.value, std::max(committed_, prefix_.index).value));
  if (from > last_.index) return last_sequence_;
  CHECK(tail_at(from) != nullptr, "uncommitted entries are in the tail");
  next_offset_ = tail_at(from)->meta.base_offset;
  while (!tail_.empty() && tail_.back().meta.index >= from) pop_back_tail();
  release_dropped_places();
  while (!terms_.empty() && terms_.back().first >= from) terms_.pop_back();
  while (!configs_.empty() && configs_.back().meta.index >= from) configs_.pop_back();
  last_ = {from - 1, from - 1 == prefix_.index ? prefix_.term : terms_.back().term};
  ++cuts_;
  // The truncation frame precedes later appends, so no crash can restore a truncated entry beside
  // them.
  WalFrame frame{.kind = FrameKind::kTruncate,
                 .key = key_,
                 .meta = {},
                 .payload = {},
                 .payload_crc = 0,
                 .original = {},
                 .slot = slot_,
                 .sequence = {}};
  frame.meta.index = from;
  last_sequence_ = store_.wal().append(std::move(frame));
  return last_sequence_;
}

WalSequence Log::save_hard_state(const LogHardState& state) {
  const bool changed = std::exchange(hard_, state) != state;
  const Slice payload(std::string_view(encode_hard_state(state)));
  last_sequence_ = store_.wal().append(WalFrame{.kind = FrameKind::kHardState,
                                                .key = key_,
                                                .meta = {},
                                                .payload = payload,
                                                .payload_crc = crc32c(payload.view()),
                                                .original = {},
                                                .slot = slot_,
                                                .sequence = {}});
  hard_sequence_ = last_sequence_;
  hard_at_ = {};
  if (changed) record_promise();
  return last_sequence_;
}

std::optional<Log::Place> Log::place_of(LogIndex index) const {
  const Tail* t = tail_at(index);
  // While a copy is on its way forward, the frame that it was made of still counts.
  if (t == nullptr || index <= flushed_.last.index || t->copied) return std::nullopt;
  return place(t->at);
}

Log::Place Log::place(WalPosition at) const {
  return {fmt::format("{}/wal/{:016x}.wal", store_.options().directory, at.segment), at.segment,
          at.offset};
}

WalSequence Log::push_state(bool reset) {
  if (removed_) return last_sequence_;  // A state after the deletion would bring the log back.
  const Slice payload(std::string_view(encode_log_state(state(reset))));
  last_sequence_ = store_.wal().append(WalFrame{.kind = FrameKind::kState,
                                                .key = key_,
                                                .meta = {},
                                                .payload = payload,
                                                .payload_crc = crc32c(payload.view()),
                                                .original = {},
                                                .slot = slot_,
                                                .sequence = {}});
  stated_ = synced_.last;
  return last_sequence_;
}

LogState Log::state(bool reset) const {
  CHECK(synced_.last.index <= flushed_.last.index, "only what was written is synced");
  LogState s;
  s.possibly_longer = possibly_longer_;
  s.hard_state_doubtful = hard_state_doubtful_;
  s.caching = caching_;
  s.doubts_only_unsynced = doubts_only_unsynced_;
  s.reset = reset;
  s.with_data_files = store_.data_files().allowed();
  s.hard = hard_;
  s.prefix = prefix_;
  s.prefix_offset = prefix_offset_;
  s.start_offset = start_offset_;
  s.flushed = synced_.last.index < prefix_.index ? prefix_ : synced_.last;
  s.flushed_offset = synced_.last.index < prefix_.index ? prefix_offset_ : synced_.next_offset;
  s.last_segment = synced_.segment;
  s.last_segment_end = synced_.segment_end;
  s.snapshot = snapshot_id_;
  s.joined = joined_;
  if (possibly_longer_) s.promised = promised_;
  if (compacted_) s.compacted = compacted_->state();
  for (const LogIndex at : {prefix_.index, s.flushed.index}) {
    const auto after =
        std::upper_bound(configs_.begin(), configs_.end(), at,
                         [](LogIndex i, const Entry& config) { return i < config.meta.index; });
    if (after == configs_.begin()) continue;
    const Entry& in_force = *std::prev(after);
    if (s.configs.empty() || s.configs.back().meta.index < in_force.meta.index)
      s.configs.push_back(in_force);
  }
  return s;
}

LogIndex Log::durable_index() const {
  const WalSequence durable = store_.wal().durable();
  // The answer is nearly always close to the end, and the rest of a long tail is cold.
  size_t span = 8;
  while (span < tail_.size() && tail_[tail_.size() - span].sequence > durable) span *= 8;
  const auto from = tail_.end() - static_cast<std::ptrdiff_t>(std::min(span, tail_.size()));
  const auto after =
      std::partition_point(from, tail_.end(), [&](const Tail& t) { return t.sequence <= durable; });
  if (after == tail_.end()) return last_.index;
  return after->meta.index - 1;
}

void Log::set_committed(LogIndex index) {
  index = std::min(index, last_.index);
  for (; committed_ < index; ++committed_) {
    const Tail* t = tail_at(committed_ + 1);
    if (t == nullptr || t->meta.index <= flushed_.last.index) continue;
    take(uncommitted_bytes_, t->size);
    take(uncommitted_batch_bytes_, t->batch_size());
    committed_unflushed_bytes_ += t->size;
  }
  if (committed_unflushed_bytes_ >= store_.options().chunk_bytes)
    store_.checkpointer().want_flush(slot_);
}

Offset Log::offset_after(LogIndex index) const {
  if (index == last_.index) return next_offset_;
  if (const Tail* next = tail_at(index + 1)) return next->meta.base_offset;
  return kNoOffset;
}

Offset Log::committed_offset() const {
  if (committed_ == prefix_.index) return prefix_offset_;
  return committed_ == flushed_.last.index ? flushed_.next_offset : offset_after(committed_);
}

Result<WalSequence> Log::set_log_start(Offset start, LogIndex first,
                                       std::optional<Offset> first_offset) {
  if (first > committed_ + 1 || start > next_offset_)
    return fail(Errc::kInvalid, fmt::format("{} cannot start at offset {}, entry {}: the log is "
                                            "committed up to entry {}, and ends at offset {}",
                                            key_.text(), start.value, first.value, committed_.value,
                                            next_offset_.value));
  if (first <= first_index() || (compacted_ && start < prefix_offset_))
    return begin_at(start, prefix_, first_offset);
  const std::optional<Term> term = term_at(first - 1);
  // The neighbours only bound the term, and a wrong guess would look like a diverged log.
  if (!term)
    return fail(
        Errc::kCorrupt,
        fmt::format(
            "{} cannot start at entry {}: the previous entry is damaged, and its term is unknown",
            key_.text(), first.value));
  return begin_at(start, {first - 1, *term}, first_offset);
}

WalSequence Log::begin_at(Offset start, EntryId before, std::optional<Offset> first_offset) {
  if (start <= start_offset_ && before.index <= prefix_.index) return last_sequence_;
  store_.runtime().note(kNoteLogStart, [&](Note& note) {
    const int64_t offset = std::max(start, start_offset_).value;
    note.says(
            "moves the start of {} from offset {}, entry {} to offset {}, entry {}; it is "
            "committed up to entry {}",
            key_.text(), start_offset_.value, first_index().value, offset, before.index.value + 1,
            committed_.value)
        .value("start", offset);
    if (before.index > prefix_.index)
      note.about(subject::entries(key_.text(), first_index().value, before.index.value));
    about_offsets(note, key_, start_offset_, start);
  });
  move_beginning(start, before, first_offset);
  return state_beginning(/*reset=*/false);
}

void Log::move_beginning(Offset start, EntryId before, std::optional<Offset> first_offset) {
  CHECK(before.index <= committed_, "I-R12 only what is committed leaves a log");
  start_offset_ = std::max(start_offset_, start);
  if (before.index > prefix_.index) {
    const Offset after = offset_after(before.index);
    prefix_offset_ = after == kNoOffset ? first_offset.value_or(start_offset_) : after;
    prefix_ = before;
    prune_below_prefix();
  }
}

// Writes down where the log begins now, and has the files below unlinked once that is durable.
WalSequence Log::state_beginning(bool reset) {
  if (compacted_ && start_offset_ >= compacted_->state().next_offset) set_compacted(nullptr);
  CHECK(!compacted_ || compacted_->state().next_offset == prefix_offset_,
        "I-S2 the entries begin where the compacted file ends");
  start_sequence_ = push_state(reset);
  follow_config();
  store_.checkpointer().want_unlink(slot_);
  return start_sequence_;
}

void Log::prune_below_prefix() {
  while (!tail_.empty() && tail_.front().meta.index <= prefix_.index) pop_front_tail();
  release_dropped_places();
  size_t keep = 0;
  while (keep + 1 < terms_.size() && terms_[keep + 1].first <= first_index()) ++keep;
  if (!terms_.empty() && last_.index <= prefix_.index) keep = terms_.size();
  terms_.erase(terms_.begin(), terms_.begin() + static_cast<std::ptrdiff_t>(keep));
  keep = 0;
  while (keep + 1 < configs_.size() && configs_[keep + 1].meta.index <= prefix_.index) ++keep;
  configs_.erase(configs_.begin(), configs_.begin() + static_cast<std::ptrdiff_t>(keep));
}

void Log::pop_front_tail() {
  CHECK(!tail_.empty(), "the tail has an entry to drop");
  const Tail& front = tail_.front();
  if (front.in_memory) store_.cache().remove(front.size);
  if (front.meta.index > flushed_.last.index) {
    take(front.meta.index <= committed_ ? committed_unflushed_bytes_ : uncommitted_bytes_,
         front.size);
    if (front.meta.index > committed_) take(uncommitted_batch_bytes_, front.batch_size());
    take(unflushed_batch_bytes_, front.batch_size());
  }
  tail_.pop_front();
}

void Log::drop_flushed_front() {
  while (!tail_.empty() && !tail_.front().in_memory &&
         tail_.front().meta.index <= flushed_.last.index)
    tail_.pop_front();
}

void Log::reset_memory() {
  while (!tail_.empty()) pop_front_tail();
  release_dropped_places();
  CHECK(placed_.empty(), "I-S16 places leave with their entries");
  for (const uint64_t file : data_files()) store_.data_files().release_after_checkpoint(file);
  terms_.clear();
  configs_.clear();
  lost_.clear();
  uncommitted_bytes_ = 0;
  committed_unflushed_bytes_ = 0;
  uncommitted_batch_bytes_ = 0;
  unflushed_batch_bytes_ = 0;
  ++cuts_;
}

// --- Accessors that do not wait. ---

bool Log::in_hole(LogIndex index) const {
  if (patch_of(index)) return false;
  const auto within = [index](const auto& hole) {
    return hole.first <= index && index < hole.second;
  };
  if (std::any_of(lost_.begin(), lost_.end(), within)) return true;
  const std::shared_ptr<Segment> segment = tail_at(index) ? nullptr : segment_of(index);
  return segment && std::any_of(segment->holes().begin(), segment->holes().end(), within);
}

std::optional<Term> Log::term_at(LogIndex index) const {
  if (index == prefix_.index) return prefix_.term;
  if (index == last_.index) return last_.term;
  if (index < prefix_.index || index > last_.index || in_hole(index)) return std::nullopt;
  const auto after = std::upper_bound(terms_.begin(), terms_.end(), index,
                                      [](LogIndex i, const TermRun& run) { return i < run.first; });
  if (after == terms_.begin()) return std::nullopt;
  return std::prev(after)->term;
}

std::optional<std::pair<Term, Offset>> Log::epoch_end_offset(Term term) const {
  const std::vector<TermRun> runs = epochs();
  for (size_t i = runs.size(); i-- > 0;) {
    if (runs[i].term > term) continue;
    return std::pair(runs[i].term, i + 1 < runs.size() ? runs[i + 1].start : next_offset_);
  }
  return std::nullopt;
}

bool Log::disk_full() const { return store_.wal().disk_full(); }
bool Log::disk_slow() const { return store_.wal().slow(); }

std::vector<std::pair<LogIndex, LogIndex>> Log::holes() const {
  std::vector<std::pair<LogIndex, LogIndex>> all = lost_;
  for (const auto& segment : segments_)
    all.insert(all.end(), segment->holes().begin(), segment->holes().end());
  std::sort(all.begin(), all.end());
  // Exclude ranges below the log start or already repaired. Patches fill holes from the front.
  std::vector<std::pair<LogIndex, LogIndex>> open;
  for (auto& [first, end] : all) {
    LogIndex from = std::max(first, first_index());
    for (const auto& patch : patches_)
      if (patch->first() <= from && from < patch->next()) from = patch->next();
    if (from < end) open.emplace_back(from, end);
  }
  return open;
}

}  // namespace taffrail
