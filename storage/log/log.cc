#include "storage/log/log.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "record/batch.h"
#include "storage/compaction/compacted_file.h"
#include "storage/log/parts.h"
#include "storage/log/tail_cache.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteCachingFlag("log.caching_flag");
const NoteKind kNoteLogStart("log.start");

bool is_plain_batch(const Entry& entry) {
  if (entry.meta.kind != EntryKind::kBatch) return false;
  const std::optional<BatchView> batch = BatchView::of(entry.payload);
  return batch && !batch->is_transactional();
}

Log::Place frame_place(const Store& store, WalPosition at) {
  return {wal_segment_path(store.options().directory, at.segment), at.segment, at.offset};
}

}  // namespace

Log::Log(LogParts& parts)
    : store_(parts.home.store()),
      key_(parts.home.key()),
      home_(parts.home),
      outline_(parts.outline),
      segments_(parts.segments),
      tail_(parts.tail),
      promise_(parts.promise),
      snapshot_(parts.snapshot),
      frames_(parts.frames) {}

std::string Log::name() const {
  if (key_ == kMetadataPartition) return "__cluster_metadata-0";
  return name_.empty() ? key_.text() : name_;
}

// --- Writing. ---

void Log::expect_no_successor() { store_.wal().expect_no_successor(); }

WalSequence Log::append(std::span<const Entry> entries) {
  if (entries.empty()) return last_sequence();

  if (Runtime& runtime = store_.runtime(); entries.back().meta.kind == EntryKind::kBatch)
    runtime.scheduler().note_write(runtime.now());
  WalSequence sequence = store_.wal().last();
  for (const Entry& entry : entries) {
    CHECK(entry.meta.offset_count >= 0, "I-S2 offsets never fall");
    const uint32_t crc = entry.crc ? *entry.crc : crc32c(entry.payload.view());
    ++sequence;
    const Slice& kept = tail_.append(entry, sequence, crc);
    frames_.queue({.meta = entry.meta,
                   .payload = kept,
                   .payload_crc = crc,
                   .may_wait = defers_syncs_ && is_plain_batch(entry)});
    if (promise_.follow_config()) frames_.record_promise();
  }

  CHECK(last_sequence() == sequence, "sequences are given out in order");
  store_.cache().evict();
  return last_sequence();
}

Result<WalSequence> Log::truncate_from(LogIndex from) {
  if (from <= committed() || from <= prefix().index)
    return fail(
        Errc::kInvalid,
        fmt::format(
            "I-R4 committed stays: cannot truncate {} from entry {}, because entry {} is committed",
            key_.text(), from.value, std::max(committed(), prefix().index).value));
  if (from > last_index()) return last_sequence();
  tail_.truncate_from(from);
  // The truncation frame precedes later appends, so no crash can restore a truncated entry beside
  // them.
  WalFrame frame{.kind = FrameKind::kTruncate};
  frame.meta.index = from;
  return frames_.queue(std::move(frame));
}

WalSequence Log::save_hard_state(const LogHardState& state) {
  const bool changed = promise_.set_hard_state(state);
  frames_.queue_hard_state();
  if (changed) frames_.record_promise();
  return last_sequence();
}

WalSequence Log::settle() {
  if (!promise_.possibly_longer() && !promise_.hard_state_doubtful()) return last_sequence();
  const bool changed = promise_.settle();
  frames_.queue_state();
  if (changed) frames_.record_promise();
  return last_sequence();
}

// The frame that clears the flag follows every entry for which the replica was counted, so a start
// that finds no flag has all those entries.
void Log::set_caching(bool on) {
  if (!promise_.set_caching(on)) return;
  store_.runtime().note(kNoteCachingFlag, [&](Note& note) {
    note.says("{} the caching flag of {}, which ends at entry {} and is durable up to entry {}",
              on ? "sets" : "clears", key_.text(), last_index().value, durable_index().value)
        .about(subject::log(key_.text()));
  });
  frames_.queue_caching_flag();
}

bool Log::caching_is_durable() const { return promise_.caching() && frames_.promise_is_durable(); }

void Log::set_committed(LogIndex index) { tail_.commit(std::min(index, last_index())); }
void Log::limit_segments(ByteCount size_bytes, int64_t span_ms) {
  segments_.limit_segments(size_bytes, span_ms);
}
void Log::end_segment() { segments_.end_segment(); }
void Log::set_note_source(std::function<Slice(size_t max)> source) {
  segments_.set_note_source(std::move(source));
}

std::optional<Log::Place> Log::place_of(LogIndex index) const {
  const TailEntry* t = tail_.at(index);
  // While a copy is on its way forward, the frame that it was made of still counts.
  if (t == nullptr || index <= segments_.flushed().last.index || t->copied) return std::nullopt;
  return frame_place(store_, t->at);
}

std::pair<Log::Place, Log::Place> Log::places_of_hard_state() const {
  const auto [own, state] = frames_.hard_state_at();
  return {frame_place(store_, own), frame_place(store_, state)};
}

Offset Log::offset_after(LogIndex index) const {
  if (index == last_index()) return next_offset();
  if (const TailEntry* next = tail_.at(index + 1)) return next->meta.base_offset;
  return kNoOffset;
}

Offset Log::committed_offset() const {
  if (committed() == prefix().index) return prefix_offset();
  return committed() == segments_.flushed().last.index ? segments_.flushed().next_offset
                                                       : offset_after(committed());
}

Result<WalSequence> Log::set_log_start(Offset start, LogIndex first,
                                       std::optional<Offset> first_offset) {
  if (first > committed() + 1 || start > next_offset())
    return fail(Errc::kInvalid, fmt::format("{} cannot start at offset {}, entry {}: the log is "
                                            "committed up to entry {}, and ends at offset {}",
                                            key_.text(), start.value, first.value,
                                            committed().value, next_offset().value));
  if (first <= first_index() || (compacted() && start < prefix_offset()))
    return begin_at(start, prefix(), first_offset);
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
  if (start <= start_offset() && before.index <= prefix().index) return last_sequence();
  store_.runtime().note(kNoteLogStart, [&](Note& note) {
    const int64_t offset = std::max(start, start_offset()).value;
    note.says(
            "moves the start of {} from offset {}, entry {} to offset {}, entry {}; it is "
            "committed up to entry {}",
            key_.text(), start_offset().value, first_index().value, offset, before.index.value + 1,
            committed().value)
        .value("start", offset);
    if (before.index > prefix().index)
      note.about(subject::entries(key_.text(), first_index().value, before.index.value));
    about_offsets(note, key_, start_offset(), start);
  });
  move_beginning(start, before, first_offset);
  return state_beginning(/*reset=*/false);
}

void Log::move_beginning(Offset start, EntryId before, std::optional<Offset> first_offset) {
  CHECK(before.index <= committed(), "I-R12 only what is committed leaves a log");
  outline_.raise_start(start);
  if (before.index > prefix().index) {
    const Offset after = offset_after(before.index);
    outline_.move_prefix(before,
                         after == kNoOffset ? first_offset.value_or(start_offset()) : after);
    tail_.drop_through(before.index);
  }
}

// Writes down where the log begins now, and has the files below unlinked once that is durable.
WalSequence Log::state_beginning(bool reset) {
  if (compacted() && start_offset() >= compacted()->state().next_offset)
    segments_.set_compacted(nullptr);
  CHECK(!compacted() || compacted()->state().next_offset == prefix_offset(),
        "I-S2 the entries begin where the compacted file ends");
  segments_.unlink_after(frames_.queue_state(reset));
  if (promise_.follow_config()) frames_.record_promise();
  return last_sequence();
}

// --- Accessors that do not wait. ---

bool Log::in_hole(LogIndex index) const {
  if (segments_.patch_of(index)) return false;
  const auto within = [index](const auto& hole) {
    return hole.first <= index && index < hole.second;
  };
  if (std::ranges::any_of(segments_.lost(), within)) return true;
  const std::shared_ptr<Segment> segment = tail_.at(index) ? nullptr : segments_.segment_of(index);
  return segment && std::any_of(segment->holes().begin(), segment->holes().end(), within);
}

std::optional<Term> Log::term_at(LogIndex index) const {
  if (index == prefix().index) return prefix().term;
  if (index == last_index()) return last().term;
  if (const TailEntry* t = tail_.at(index)) return t->meta.term;
  if (index < prefix().index || index > last_index() || in_hole(index)) return std::nullopt;
  const auto after = std::upper_bound(term_runs().begin(), term_runs().end(), index,
                                      [](LogIndex i, const TermRun& run) { return i < run.first; });
  if (after == term_runs().begin()) return std::nullopt;
  return std::prev(after)->term;
}

std::optional<std::pair<Term, Offset>> Log::epoch_end_offset(Term term) const {
  const std::vector<TermRun> runs = epochs();
  for (size_t i = runs.size(); i-- > 0;) {
    if (runs[i].term > term) continue;
    return std::pair(runs[i].term, i + 1 < runs.size() ? runs[i + 1].start : next_offset());
  }
  return std::nullopt;
}

const std::string& Log::directory() const { return home_.directory(); }
std::optional<LogIndex> Log::quarantined_at() const { return home_.quarantined_at(); }
WalSequence Log::last_sequence() const { return frames_.last_sequence(); }
LogIndex Log::durable_index() const { return tail_.durable_index(); }
const std::shared_ptr<CompactedFile>& Log::compacted() const { return segments_.compacted(); }
std::vector<std::pair<LogIndex, LogIndex>> Log::holes() const { return segments_.holes(); }
bool Log::disk_full() const { return store_.wal().disk_full(); }
bool Log::disk_slow() const { return store_.wal().slow(); }

}  // namespace taffrail
