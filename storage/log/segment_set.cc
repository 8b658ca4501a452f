#include "storage/log/segment_set.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "storage/checkpointer.h"
#include "storage/compaction/compacted_file.h"
#include "storage/notes.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

const NoteKind kNoteSegmentRoll("segment.roll");
const NoteKind kNoteSegmentWrite("segment.write");
const NoteKind kNoteSegmentSync("segment.sync");
const NoteKind kNoteSegmentDelete("segment.delete");
const NoteKind kNoteHole("log.hole");
const NoteKind kNoteCompactedDamage("compaction.damage");

/// The least time that a segment or a chunk may span. Without it, a topic with segment.ms=1 would
/// have a file for each batch.
constexpr int64_t kLeastSpanMs = 60'000;

}  // namespace

void SegmentSet::restore(const LogState& state, RecoveredFiles files) {
  CHECK(segments_.empty() && !compacted_, "only a new log is restored");
  flushed_ =
      synced_ = {state.flushed, state.flushed_offset, state.last_segment, state.last_segment_end};
  segments_ = std::move(files.segments);
  lost_ = std::move(files.lost);
  for (auto& patch : files.patches) add_patch(std::move(patch));
  set_compacted(std::move(files.compacted));
}

std::shared_ptr<Segment> SegmentSet::segment_of(LogIndex index) const {
  if (auto patch = patch_of(index)) return patch;
  const auto after =
      std::upper_bound(segments_.begin(), segments_.end(), index,
                       [](LogIndex i, const auto& segment) { return i < segment->first(); });
  if (after == segments_.begin() || index >= (*std::prev(after))->next()) return nullptr;
  return *std::prev(after);
}

std::shared_ptr<Segment> SegmentSet::patch_of(LogIndex index) const {
  for (const auto& patch : patches_)
    if (patch->first() <= index && index < patch->next()) return patch;
  return nullptr;
}

std::set<uint64_t> SegmentSet::data_files() const {
  std::set<uint64_t> files;
  for (const auto& segment : segments_)
    for (const DataPlace& place : segment->places()) files.insert(files.end(), place.file);
  return files;
}

void SegmentSet::limit_segments(ByteCount size_bytes, int64_t span_ms) {
  segment_bytes_ = std::min(size_bytes, store_.options().segment_bytes);
  segment_span_ms_ = span_ms;
}

// Returns true if the next chunk must begin a new segment. `chunk_time` is the timestamp of the
// chunk's first batch, or -1.
bool SegmentSet::ends_segment(ByteCount chunk_bytes, int64_t chunk_time) const {
  const Segment& last = *segments_.back();
  // Data below the log start is deleted with its file, but only if the file stops growing.
  if (last.is_old()) return true;
  if (last.chunks().empty()) return false;
  if (last.next() <= outline_.first_index() || last.first() == ended_segment_) return true;
  if (last.payload_bytes() > 0 && last.payload_bytes() + chunk_bytes > segment_bytes_) return true;
  const auto first = std::ranges::find_if(last.chunks(), &ChunkRef::has_batches);
  const int64_t began = first == last.chunks().end() ? -1 : first->max_timestamp;
  return began >= 0 && chunk_time - began > std::max(segment_span_ms_, kLeastSpanMs);
}

// Retention deletes whole chunks, so a quiet log must not put old and new records into one chunk.
int64_t SegmentSet::chunk_span_ms() const { return std::max(segment_span_ms_ / 8, kLeastSpanMs); }

Result<> SegmentSet::roll_segment(Task& task, const EntryMeta& first, bool with_places) {
  store_.runtime().note(kNoteSegmentRoll, [&](Note& note) {
    note.says("begins a segment of {} at entry {}, offset {}", home_.key().text(),
              first.index.value, first.base_offset.value)
        .about(subject::file(home_.directory() + "/" + Segment::file_name(first.index)));
    about_entries(note, home_.key(), first, first);
  });
  if (!segments_.empty()) TRY(segments_.back()->write_index(task));
  DataFiles& data = store_.data_files();
  segments_.push_back(TRY(Segment::create(
      task, store_.runtime().disk(), home_.key(), home_.directory(), first.index, first.base_offset,
      Segment::Kind::kLog, with_places || data.allowed() ? &data : nullptr, store_.wal().seal())));
  return {};
}

Result<> SegmentSet::append(Task& task, const Chunks& chunks) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  std::span<const Entry> entries = chunks.entries;
  const Chunks::Extent& first = chunks.extents.front();
  const bool any_placed = std::ranges::any_of(chunks.places, &DataPlace::file);
  CHECK(entries.back().meta.index <= outline_.committed(),
        "I-R4 segments are never cut, so they take committed entries only");

  TRY(home_.make_directory(task));
  // If the newest segment is lost, the one before it stays closed: a start trusts all of its
  // chunks.
  const bool full = !segments_.empty() && (segments_.back()->next() != entries.front().meta.index ||
                                           ends_segment(first.bytes, first.began_ms) ||
                                           (any_placed && !segments_.back()->takes_places()));
  if (full || segments_.empty()) TRY(roll_segment(task, entries.front().meta, any_placed));
  const std::shared_ptr<Segment> segment = segments_.back();
  std::vector<ChunkContent> contents;
  contents.reserve(chunks.extents.size());
  size_t count = 0;
  ByteCount bytes = 0;
  for (const Chunks::Extent& chunk : chunks.extents) {
    const ByteCount with_it = bytes + chunk.bytes;
    // ends_segment() judges only a segment that has batches already.
    if (count > 0 && (segment->batch_bytes() == 0 || ends_segment(with_it, chunk.began_ms))) break;
    contents.push_back({entries.subspan(count, chunk.count),
                        std::span(chunks.crcs).subspan(count, chunk.count),
                        std::span(chunks.places).subspan(count, chunk.count)});
    count += chunk.count;
    bytes = with_it;
  }
  entries = entries.first(count);
  // Limit the note to a small fraction of the entries.
  const size_t note_max = std::min<size_t>(std::max<size_t>(bytes / 8, 512), kNoteBytesMax);
  const Slice note = note_source_ ? note_source_(note_max) : Slice();
  store_.runtime().note(kNoteSegmentWrite, [&](Note& step) {
    step.says("writes {} of {} to {} at byte {}",
              entries_text(entries.front().meta, entries.back().meta), home_.key().text(),
              segment->path(), segment->end())
        .about(subject::file(segment->path(), static_cast<int64_t>(segment->end())));
    about_entries(step, home_.key(), entries.front().meta, entries.back().meta);
  });
  TRY(segment->append(task, contents, note));
  flushed_ = {entries.back().meta.id(), entries.back().meta.next_offset(), segment->first(),
              segment->end()};
  return {};
}

Result<> SegmentSet::sync(Task& task) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  const Flushed reached = flushed_;
  const std::vector<std::shared_ptr<Segment>> segments = segments_;
  for (const auto& segment : segments)
    if (!segment->synced()) {
      store_.runtime().note(kNoteSegmentSync, [&](Note& note) {
        note.says("syncs {}, which holds {} of {}", segment->path(),
                  entries_text(segment->first(), segment->next() - 1), home_.key().text());
        about_segment(note, home_.key(), *segment);
      });
      TRY(segment->sync(task));
      TRY(segment->note_index(task));
    }
  synced_ = reached;
  return {};
}

Result<std::unique_ptr<Segment>> SegmentSet::create_compacted_file(Task& task) {
  TRY(home_.make_directory(task));
  return Segment::create(task, store_.runtime().disk(), home_.key(), home_.directory(),
                         LogIndex(++compacted_number_), Offset(0), Segment::Kind::kCompacted,
                         nullptr, store_.wal().seal());
}

// The old file stays on the disk until a state frame without it is durable (unlink_below_start).
void SegmentSet::set_compacted(std::shared_ptr<CompactedFile> file) {
  if (compacted_ && compacted_->segment()) replaced_.push_back(compacted_->segment());
  compacted_ = std::move(file);
  if (!compacted_) return;
  compacted_number_ = std::max(compacted_number_, compacted_->state().number);
  compacted_->mark_installed([&store = store_, key = home_.key()] {
    store.runtime().note(kNoteCompactedDamage, [&](Note& note) {
      note.says("finds damage in the compacted file of {}", key.text())
          .about(subject::log(key.text()));
    });
    store.report_hole(key);
  });
}

std::vector<std::pair<LogIndex, LogIndex>> SegmentSet::holes() const {
  std::vector<std::pair<LogIndex, LogIndex>> all = lost_;
  for (const auto& segment : segments_)
    all.insert(all.end(), segment->holes().begin(), segment->holes().end());
  std::sort(all.begin(), all.end());
  // Exclude ranges below the log start or already repaired. Patches fill holes from the front.
  std::vector<std::pair<LogIndex, LogIndex>> open;
  for (auto& [first, end] : all) {
    LogIndex from = std::max(first, outline_.first_index());
    for (const auto& patch : patches_)
      if (patch->first() <= from && from < patch->next()) from = patch->next();
    if (from < end) open.emplace_back(from, end);
  }
  return open;
}

void SegmentSet::record_damage(Segment& segment, LogIndex index) {
  // A patch that went bad is a hole again: it was never more than a copy.
  const auto patch = std::find_if(patches_.begin(), patches_.end(),
                                  [&](const auto& p) { return p.get() == &segment; });
  if (patch != patches_.end()) {
    patches_.erase(patch);
  } else if (!segment.add_hole_at(index)) {
    return;
  }
  store_.runtime().note(kNoteHole, [&](Note& note) {
    std::pair<LogIndex, LogIndex> hole{index, index + 1};
    for (const auto& one : holes())
      if (one.first <= index && index < one.second) hole = one;
    note.says("cannot read {} of {} from {}", entries_text(hole.first, hole.second - 1),
              home_.key().text(), segment.path())
        .about(subject::entries(home_.key().text(), hole.first.value, hole.second.value - 1))
        .about(subject::file(segment.path()));
  });
  store_.report_hole(home_.key());
}

void SegmentSet::append_gap(LogIndex first) {
  lost_.emplace_back(first, outline_.last().index + 1);
  flushed_.last = outline_.last();
  flushed_.next_offset = outline_.next_offset();
  synced_ = flushed_;
}

void SegmentSet::add_patch(std::shared_ptr<Segment> patch) {
  const auto at = std::ranges::lower_bound(patches_, patch->first(), {}, &Segment::first);
  patches_.insert(at, std::move(patch));
}

void SegmentSet::unlink_after(WalSequence stated) {
  CHECK(stated >= start_sequence_, "I-S6 removals wait for the newest start");
  start_sequence_ = stated;
  store_.checkpointer().want_unlink(home_.slot());
}

bool SegmentSet::has_unlinkable() const {
  return !replaced_.empty() ||
         (!segments_.empty() && segments_.front()->next() <= outline_.first_index());
}

bool SegmentSet::start_is_durable() const { return start_sequence_ <= store_.wal().durable(); }

Result<> SegmentSet::unlink_below_start(Task& task) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  CHECK(start_is_durable(), "I-S6 the new start is durable before anything goes");
  // Copy the start: it may advance during a removal, and the new value is not yet durable.
  const LogIndex start = outline_.first_index();
  bool removed = !replaced_.empty();
  for (std::shared_ptr<Segment>& gone : std::exchange(replaced_, {})) {
    store_.runtime().note(kNoteSegmentDelete, [&](Note& note) {
      note.says("deletes {}, the former compacted file of {}", gone->path(), home_.key().text())
          .about(subject::file(gone->path()));
      about_offsets(note, home_.key(), gone->base(), gone->next_offset());
    });
    TRY(store_.checkpointer().remove(task, std::move(gone)));
  }
  while (!segments_.empty() && segments_.front()->next() <= start) {
    std::shared_ptr<Segment> gone = segments_.front();
    CHECK(gone->next() <= start || start_is_durable(),
          "I-S6 the start that a file lies below is durable");
    store_.runtime().note(kNoteSegmentDelete, [&](Note& note) {
      note.says("deletes {} with {} of {}: the log starts at entry {}, offset {}, which is {}",
                gone->path(), entries_text(gone->first(), gone->next() - 1), home_.key().text(),
                outline_.first_index().value, outline_.start_offset().value,
                start_is_durable() ? "durable" : "not durable");
      about_segment(note, home_.key(), *gone);
    });
    segments_.erase(segments_.begin());
    for (const DataPlace& place : gone->places()) store_.data_files().release(place.file);
    for (Flushed* reached : {&flushed_, &synced_})
      if (reached->segment == gone->first())
        std::tie(reached->segment, reached->segment_end) = std::pair(LogIndex(0), uint64_t{0});
    removed = true;
    TRY(store_.checkpointer().remove(task, std::move(gone)));
  }
  while (!patches_.empty() && patches_.front()->next() <= start) {
    std::shared_ptr<Segment> gone = patches_.front();
    patches_.erase(patches_.begin());
    removed = true;
    TRY(store_.checkpointer().remove(task, std::move(gone)));
  }
  std::erase_if(lost_, [&](const auto& hole) { return hole.second <= outline_.first_index(); });
  if (removed) TRY(store_.runtime().disk().sync_directory(task, home_.directory()));
  return {};
}

std::vector<std::shared_ptr<Segment>> SegmentSet::reset() {
  for (const uint64_t file : data_files()) store_.data_files().release_after_checkpoint(file);
  lost_.clear();
  std::vector<std::shared_ptr<Segment>> old = std::exchange(segments_, {});
  old.insert(old.end(), patches_.begin(), patches_.end());
  patches_.clear();
  flushed_ = synced_ = {outline_.prefix(), outline_.prefix_offset(), {}, 0};
  return old;
}

void SegmentSet::close() {
  for (const uint64_t file : data_files()) store_.data_files().release_after_checkpoint(file);
  lost_.clear();
  segments_.clear();
  patches_.clear();
  compacted_.reset();
  replaced_.clear();
}

}  // namespace taffrail
