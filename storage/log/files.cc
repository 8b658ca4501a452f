// What a log does with files: chunks, segments, snapshots. Only the checkpointer's fiber, or a
// caller that holds its lock, comes here.
#include <fmt/core.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/key_bytes.h"
#include "runtime/limit.h"
#include "storage/checkpointer.h"
#include "storage/compaction/compacted_file.h"
#include "storage/log/log.h"
#include "storage/notes.h"
#include "storage/read_damaged.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteSegmentRoll("segment.roll");
const NoteKind kNoteSegmentWrite("segment.write");
const NoteKind kNoteSegmentSync("segment.sync");
const NoteKind kNoteSegmentDelete("segment.delete");
const NoteKind kNoteSaveSnapshot("log.snapshot");
const NoteKind kNoteLogReset("log.reset");

constexpr uint32_t kSnapshotMagic = 0x5446534e;  // "TFSN"
constexpr uint16_t kSnapshotVersion = 1;
constexpr ByteCount kSnapshotSizeMax = 4ull << 30;
constexpr ByteCount kSnapshotBytesPerTurn = 1_MiB;
/// The least time that a segment or a chunk may span. Without it, a topic with segment.ms=1 would
/// have a file for each batch.
constexpr int64_t kLeastSpanMs = 60'000;
/// Commands lie in a chunk's header, which is read and parsed for any batch of the chunk.
constexpr size_t kChunkCommandsMax = 2048;

}  // namespace

Result<> Log::make_own_directory(Task& task) {
  if (directory_made_) return {};
  Disk& disk = store_.runtime().disk();
  TRY(disk.make_directory(task, directory_));
  TRY(disk.sync_directory(task, store_.options().directory + "/logs"));
  directory_made_ = true;
  return {};
}

// Returns true if the next chunk must begin a new segment. `chunk_time` is the timestamp of the
// chunk's first batch, or -1.
bool Log::ends_segment(ByteCount chunk_bytes, int64_t chunk_time) const {
  const Segment& last = *segments_.back();
  // Data below the log start is deleted with its file, but only if the file stops growing.
  if (last.is_old()) return true;
  if (last.chunks().empty()) return false;
  if (last.next() <= first_index() || last.first() == ended_segment_) return true;
  if (last.payload_bytes() > 0 && last.payload_bytes() + chunk_bytes > segment_bytes_) return true;
  const auto first = std::ranges::find_if(last.chunks(), &ChunkRef::has_batches);
  const int64_t began = first == last.chunks().end() ? -1 : first->max_timestamp;
  return began >= 0 && chunk_time - began > std::max(segment_span_ms_, kLeastSpanMs);
}

// Retention deletes whole chunks, so a quiet log must not put old and new records into one chunk.
int64_t Log::chunk_span_ms() const { return std::max(segment_span_ms_ / 8, kLeastSpanMs); }

Result<> Log::roll_segment(Task& task, const EntryMeta& first, bool with_places) {
  store_.runtime().note(kNoteSegmentRoll, [&](Note& note) {
    note.says("begins a segment of {} at entry {}, offset {}", key_.text(), first.index.value,
              first.base_offset.value)
        .about(subject::file(directory_ + "/" + Segment::file_name(first.index)));
    about_entries(note, key_, first, first);
  });
  if (!segments_.empty()) TRY(segments_.back()->write_index(task));
  DataFiles& data = store_.data_files();
  segments_.push_back(TRY(Segment::create(
      task, store_.runtime().disk(), key_, directory_, first.index, first.base_offset,
      Segment::Kind::kLog, with_places || data.allowed() ? &data : nullptr, store_.wal().seal())));
  return {};
}

// A chunk takes up to options.chunk_bytes, or one entry if that is larger. Batches in data files
// stay there.
Result<> Log::flush_chunk(Task& task, LogIndex at_least) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  std::vector<Entry> entries;
  std::vector<uint32_t> crcs;
  std::vector<DataPlace> places;
  bool any_placed = false;
  ByteCount bytes = 0;
  size_t commands = 0;
  int64_t began = -1;
  const int64_t span = chunk_span_ms();
  const LogIndex end = std::min(std::max(last_flushable(), at_least), committed_);
  for (LogIndex i = std::max(flushed_.last.index, prefix_.index) + 1; i <= end; ++i) {
    const Tail* t = tail_at(i);
    if (t == nullptr) return {};  // The log's start moved past it while an earlier one was read.
    const int64_t time =
        t->meta.kind == EntryKind::kBatch ? std::max<int64_t>(t->meta.max_timestamp, -1) : -1;
    if (!entries.empty() &&
        (bytes + t->size > store_.options().chunk_bytes || entries.size() >= kChunkEntriesMax ||
         commands >= kChunkCommandsMax || (began >= 0 && time - began > span)))
      break;
    if (t->meta.kind == EntryKind::kCommand) ++commands;
    if (began < 0) began = time;
    bytes += t->size;
    crcs.push_back(t->crc);
    const bool placed = places.emplace_back(data_place(i)).file != 0;
    any_placed = any_placed || placed;
    Entry entry{t->meta, t->payload};
    if (!t->in_memory && t->size != 0 && !placed) {
      Result<Slice> payload = read_tail_payload(task, i);
      if (!payload && payload.error().code == Errc::kOutOfRange) return {};
      entry.payload = TRY(std::move(payload));
    }
    entries.push_back(std::move(entry));
  }
  if (entries.empty()) return {};
  CHECK(entries.back().meta.index <= committed_,
        "I-R4 segments are never cut, so they take committed entries only");

  TRY(make_own_directory(task));
  // If the newest segment is lost, the one before it stays closed: a start trusts all of its
  // chunks.
  const bool full = !segments_.empty() && (segments_.back()->next() != entries.front().meta.index ||
                                           ends_segment(bytes, began) ||
                                           (any_placed && !segments_.back()->takes_places()));
  if (full || segments_.empty()) TRY(roll_segment(task, entries.front().meta, any_placed));
  const std::shared_ptr<Segment> segment = segments_.back();
  // Limit the note to a small fraction of the write.
  const size_t note_max = std::min<size_t>(std::max<size_t>(bytes / 8, 512), kNoteBytesMax);
  const Slice note = note_source_ ? note_source_(note_max) : Slice();
  store_.runtime().note(kNoteSegmentWrite, [&](Note& step) {
    step.says("writes {} of {} to {} at byte {}",
              entries_text(entries.front().meta, entries.back().meta), key_.text(), segment->path(),
              segment->end())
        .about(subject::file(segment->path(), static_cast<int64_t>(segment->end())));
    about_entries(step, key_, entries.front().meta, entries.back().meta);
  });
  TRY(segment->append(task, entries, crcs, note, places));
  for (const Entry& entry : entries)
    if (const Tail* t = tail_at(entry.meta.index)) {
      take(committed_unflushed_bytes_, t->size);
      take(unflushed_batch_bytes_, t->batch_size());
    }
  flushed_ = {entries.back().meta.id(), entries.back().meta.next_offset(), segment->first(),
              segment->end()};
  std::erase_if(placed_, [&](const Placed& placed) {
    if (placed.index > flushed_.last.index) return false;
    // The batch got its place while the chunk was written with a copy of it.
    if (places[static_cast<size_t>(placed.index - entries.front().meta.index)] != placed.place)
      store_.data_files().release_after_checkpoint(placed.place.file);
    return true;
  });
  drop_flushed_front();
  return {};
}

Result<Slice> Log::read_note(Task& task) {
  // The newest segment may be one that was made and got no chunk.
  const std::vector<std::shared_ptr<Segment>> segments = segments_;
  for (size_t i = 0; i < std::min<size_t>(segments.size(), 2); ++i) {
    Slice note = TRY(segments[segments.size() - 1 - i]->read_note(task));
    if (!note.empty()) return note;
  }
  return Slice();
}

Result<> Log::sync_segments(Task& task) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  const Flushed reached = flushed_;
  const std::vector<std::shared_ptr<Segment>> segments = segments_;
  for (const auto& segment : segments)
    if (!segment->synced()) {
      store_.runtime().note(kNoteSegmentSync, [&](Note& note) {
        note.says("syncs {}, which holds {} of {}", segment->path(),
                  entries_text(segment->first(), segment->next() - 1), key_.text());
        about_segment(note, key_, *segment);
      });
      TRY(segment->sync(task));
      TRY(segment->note_index(task));
    }
  synced_ = reached;
  return {};
}

bool Log::has_unlinkable() const {
  return !replaced_.empty() || (!segments_.empty() && segments_.front()->next() <= first_index());
}

bool Log::start_is_durable() const { return start_sequence_ <= store_.wal().durable(); }

Result<> Log::unlink_below_start(Task& task) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  CHECK(start_is_durable(), "I-S6 the new start is durable before anything goes");
  // Copy the start: it may advance during a removal, and the new value is not yet durable.
  const LogIndex start = first_index();
  bool removed = !replaced_.empty();
  for (std::shared_ptr<Segment>& gone : std::exchange(replaced_, {})) {
    store_.runtime().note(kNoteSegmentDelete, [&](Note& note) {
      note.says("deletes {}, the former compacted file of {}", gone->path(), key_.text())
          .about(subject::file(gone->path()));
      about_offsets(note, key_, gone->base(), gone->next_offset());
    });
    TRY(store_.checkpointer().remove(task, std::move(gone)));
  }
  while (!segments_.empty() && segments_.front()->next() <= start) {
    std::shared_ptr<Segment> gone = segments_.front();
    CHECK(gone->next() <= start || start_is_durable(),
          "I-S6 the start that a file lies below is durable");
    store_.runtime().note(kNoteSegmentDelete, [&](Note& note) {
      note.says("deletes {} with {} of {}: the log starts at entry {}, offset {}, which is {}",
                gone->path(), entries_text(gone->first(), gone->next() - 1), key_.text(),
                first_index().value, start_offset_.value,
                start_is_durable() ? "durable" : "not durable");
      about_segment(note, key_, *gone);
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
  std::erase_if(lost_, [&](const auto& hole) { return hole.second <= first_index(); });
  if (removed) TRY(store_.runtime().disk().sync_directory(task, directory_));
  return {};
}

Result<> Log::remove_files(Task& task) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  CHECK(removed_, "a log's files are removed after its deletion");
  reset_memory();
  // Close before removing: some file systems keep an open file under another name, which keeps its
  // directory.
  segments_.clear();
  patches_.clear();
  compacted_.reset();
  replaced_.clear();
  Disk& disk = store_.runtime().disk();
  if (!TRY(disk.exists(task, directory_))) return {};
  TRY(remove_log_directory(task, disk, directory_));
  return disk.sync_directory(task, store_.options().directory + "/logs");
}

// --- Snapshots. ---

Result<> Log::write_snapshot(Task& task, const Snapshot& snapshot) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  ByteWriter out;
  out.u32(kSnapshotMagic);
  out.u16(kSnapshotVersion);
  out.u16(0);
  write_key(out, key_);
  out.i64(snapshot.last.index.value);
  out.i64(snapshot.last.term.value);
  out.i64(snapshot.next_offset.value);
  out.u32(static_cast<uint32_t>(snapshot.state.size()));
  uint32_t crc = crc32c(out.view());
  out.reserve(out.size() + snapshot.state.size() + sizeof crc);
  for (ByteView rest = snapshot.state.view(); !rest.empty();) {
    if (snapshot.state.size() > drawn_limit(store_.runtime(), "turns", kSnapshotBytesPerTurn, 0)) {
      const LowPriority low_priority(task);
      task.scheduler().yield(task);
    }
    const ByteView piece = rest.first(std::min<size_t>(rest.size(), kSnapshotBytesPerTurn));
    out.bytes(piece);
    crc = crc32c(piece, crc);
    rest = rest.subspan(piece.size());
  }
  out.u32(crc);
  TRY(make_own_directory(task));
  Disk& disk = store_.runtime().disk();
  store_.runtime().note(kNoteSaveSnapshot, [&](Note& note) {
    note.says("writes a snapshot of {} up to {}, before offset {}", key_.text(),
              entry_text(snapshot.last), snapshot.next_offset.value)
        .about(subject::entries(key_.text(), snapshot.last.index.value, snapshot.last.index.value))
        .about(subject::file(directory_ + "/snapshot"));
  });
  // A start takes a file for damaged if it is older than the state frame says.
  if (snapshot_id_ && snapshot.last.index < snapshot_id_->index) {
    snapshot_id_ = snapshot.last;
    TRY(store_.wal().wait_durable(task, push_state(false)));
  }
  TRY(replace_file(task, disk, directory_ + "/snapshot", out.view()));
  snapshot_id_ = snapshot.last;
  snapshot_damaged_ = false;
  return {};
}

Result<> Log::check_snapshot(Task& task) {
  const std::optional<EntryId> checked = snapshot_id_;
  if (!checked) return {};
  const Result<Snapshot> read = read_snapshot(task);
  if (read) return {};
  // Another may have taken its place meanwhile.
  if (read.error().code == Errc::kCorrupt && snapshot_id_ == checked) snapshot_damaged_ = true;
  return std::unexpected(read.error());
}

Result<> Log::save_snapshot(Task& task, Snapshot snapshot) {
  const auto lock = TRY(store_.checkpointer().lock_files(task));
  if (snapshot_id_ &&
      snapshot.last.index < (snapshot_damaged_ ? prefix_.index : snapshot_id_->index + 1))
    return {};
  TRY(write_snapshot(task, snapshot));
  return store_.wal().wait_durable(task, push_state(false));
}

Result<Snapshot> Log::read_snapshot(Task& task) {
  if (!snapshot_id_) return fail(Errc::kNotFound, fmt::format("{} has no snapshot", key_.text()));
  return read_snapshot_file(task, store_.runtime().disk(), directory_, key_, *snapshot_id_);
}

Result<Snapshot> read_snapshot_file(Task& task, Disk& disk, const std::string& directory,
                                    PartitionKey log, EntryId wanted) {
  const std::string path = directory + "/snapshot";
  auto opened = disk.open(task, path, OpenMode::kRead);
  // The log says that there is one.
  if (!opened && opened.error().code == Errc::kNotFound)
    return fail(Errc::kCorrupt, fmt::format("{} is missing", path));
  const auto file = TRY(std::move(opened));
  const Slice bytes =
      TRY(read_damaged(task, *file, 0, std::min(TRY(file->size(task)), kSnapshotSizeMax)));
  ByteReader in(bytes.view());
  Snapshot snapshot;
  const uint32_t magic = in.u32();
  const uint16_t version = in.u16();
  in.u16();
  const PartitionKey key = read_key(in);
  snapshot.last.index = LogIndex(in.i64());
  snapshot.last.term = Term(in.i64());
  snapshot.next_offset = Offset(in.i64());
  const ByteView state = in.sized();
  const uint32_t crc = in.u32();
  if (!in.done() || magic != kSnapshotMagic ||
      crc != crc32c(bytes.view().first(bytes.size() - 4))) {
    return fail(Errc::kCorrupt,
                fmt::format("the snapshot {} is damaged: its checksum does not match", path));
  }
  if (version != kSnapshotVersion)
    return fail(Errc::kUnsupported,
                fmt::format("{} has format {}, but this version reads only up to format {}: start "
                            "the version that wrote it, or a newer one",
                            path, version, kSnapshotVersion));
  // A newer one than the state frame names is fine: the crash came between the two.
  if (key != log || snapshot.last.index < wanted.index)
    return fail(Errc::kCorrupt,
                fmt::format("{} is a snapshot of {} at entry {}, but entry {} was expected", path,
                            key.text(), snapshot.last.index.value, wanted.index.value));
  snapshot.state = bytes.sub(static_cast<size_t>(state.data() - bytes.data()), state.size());
  return snapshot;
}

Result<> Log::install_snapshot(Task& task, Snapshot snapshot, Offset start, const Entry& config,
                               std::shared_ptr<CompactedFile> compacted) {
  const auto lock = TRY(store_.checkpointer().lock_files(task));
  const auto is_overtaken = [&] {
    return snapshot.last.index < prefix_.index + (compacted_ ? 0 : 1);
  };
  if (is_overtaken()) return {};
  if (!snapshot_id_ || snapshot_damaged_ || snapshot_id_->index < snapshot.last.index)
    TRY(write_snapshot(task, snapshot));
  // Retention and compaction move the prefix without the lock.
  if (is_overtaken()) return {};

  // Committed entries never diverge, so an unreadable one matches the snapshot.
  const bool missing = snapshot.last.index <= committed_ && in_hole(snapshot.last.index);
  if (missing || term_at(snapshot.last.index) == snapshot.last.term) {
    // The log continues after the snapshot: only what it covers is dropped.
    if (start > next_offset_)
      return fail(
          Errc::kInvalid,
          fmt::format("the snapshot of {} starts at offset {}, but the log ends at offset {}",
                      key_.text(), start.value, next_offset_.value));
    const Offset known =
        snapshot.last == prefix_ ? prefix_offset_ : offset_after(snapshot.last.index);
    if ((compacted || compacted_) && (snapshot.next_offset < prefix_offset_ ||
                                      (known != kNoOffset && known != snapshot.next_offset)))
      return fail(
          Errc::kInvalid,
          fmt::format(
              "the snapshot of {} does not match the log: entry {} does not end at offset {}",
              key_.text(), snapshot.last.index.value, snapshot.next_offset.value));
    if (missing) add_config(config);
    set_committed(snapshot.last.index);
    // In a hole only the snapshot tells at which offset the next entry begins.
    std::optional<Offset> first_offset = snapshot.next_offset;
    return store_.wal().wait_durable(
        task, compacted ? install_compacted(snapshot.last, std::move(compacted), start)
                        : begin_at(start, snapshot.last, first_offset));
  }
  store_.runtime().note(kNoteLogReset, [&](Note& note) {
    note.says("discards its log of {}, which ends at {}, for a snapshot up to {}", key_.text(),
              entry_text(last_), entry_text(snapshot.last))
        .about(subject::entries(key_.text(), first_index().value,
                                std::max(last_, snapshot.last).index.value))
        .value("last", snapshot.last.index.value);
    about_offsets(note, key_, start_offset_, next_offset_);
  });
  reset_memory();
  std::vector<std::shared_ptr<Segment>> old = std::move(segments_);
  old.insert(old.end(), patches_.begin(), patches_.end());
  segments_.clear();
  patches_.clear();
  prefix_ = last_ = snapshot.last;
  prefix_offset_ = next_offset_ = snapshot.next_offset;
  start_offset_ = start;
  set_compacted(std::move(compacted));
  committed_ = prefix_.index;
  configs_ = {config};
  flushed_ =
      synced_ = {.last = prefix_, .next_offset = next_offset_, .segment = {}, .segment_end = 0};
  // Nothing of the old log goes before the disk knows that it is over.
  TRY(store_.wal().wait_durable(task, state_beginning(/*reset=*/true)));
  for (auto& segment : old) TRY(store_.checkpointer().remove(task, std::move(segment)));
  if (!old.empty()) TRY(store_.runtime().disk().sync_directory(task, directory_));
  return {};
}

}  // namespace taffrail
