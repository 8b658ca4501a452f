#include "storage/log/frames.h"

#include <algorithm>

#include "base/check.h"
#include "storage/compaction/compacted_file.h"
#include "storage/notes.h"
#include "storage/promises.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

const NoteKind kNoteLogCreate("log.create");
const NoteKind kNoteLogDelete("log.delete");

}  // namespace

LogState LogFrames::state(bool reset) const {
  const SegmentSet::Flushed& synced = segments_.synced();
  CHECK(synced.last.index <= segments_.flushed().last.index, "only what was written is synced");
  LogState s;
  s.possibly_longer = promise_.possibly_longer();
  s.hard_state_doubtful = promise_.hard_state_doubtful();
  s.caching = promise_.caching();
  s.doubts_only_unsynced = promise_.doubts_only_unsynced();
  s.reset = reset;
  s.with_data_files = store_.data_files().allowed();
  s.hard = promise_.hard_state();
  s.prefix = outline_.prefix();
  s.prefix_offset = outline_.prefix_offset();
  s.start_offset = outline_.start_offset();
  s.flushed = synced.last.index < s.prefix.index ? s.prefix : synced.last;
  s.flushed_offset = synced.last.index < s.prefix.index ? s.prefix_offset : synced.next_offset;
  s.last_segment = synced.segment;
  s.last_segment_end = synced.segment_end;
  s.snapshot = snapshot_.id();
  s.joined = promise_.joined();
  if (promise_.possibly_longer()) s.promised = promise_.config();
  if (segments_.compacted()) s.compacted = segments_.compacted()->state();
  for (const LogIndex at : {s.prefix.index, s.flushed.index}) {
    const auto after =
        std::upper_bound(outline_.configs().begin(), outline_.configs().end(), at,
                         [](LogIndex i, const Entry& config) { return i < config.meta.index; });
    if (after == outline_.configs().begin()) continue;
    const Entry& in_force = *std::prev(after);
    if (s.configs.empty() || s.configs.back().meta.index < in_force.meta.index)
      s.configs.push_back(in_force);
  }
  return s;
}

WalSequence LogFrames::queue(WalFrame frame) {
  frame.key = home_.key();
  frame.slot = home_.slot();
  return last_sequence_ = store_.wal().append(std::span(&frame, 1));
}

WalSequence LogFrames::queue_state(bool reset) {
  if (removed_) return last_sequence_;  // A state after the deletion would bring the log back.
  queue(WalFrame::of(FrameKind::kState, encode_log_state(state(reset))));
  stated_ = segments_.synced().last;
  return last_sequence_;
}

void LogFrames::queue_state_if_synced() {
  if (stated_ != segments_.synced().last) queue_state();
}

void LogFrames::queue_hard_state() {
  hard_sequence_ =
      queue(WalFrame::of(FrameKind::kHardState, encode_hard_state(promise_.hard_state())));
  hard_at_ = {};
}

void LogFrames::record_promise() {
  if (removed_) return;
  store_.promises().record({home_.key(), promise_.record(born_)});
  promise_sequence_ = store_.wal().last();
}

void LogFrames::queue_creation() {
  CHECK(last_sequence_ == WalSequence(), "a log's first frame creates it");
  store_.runtime().note(kNoteLogCreate, [&](Note& note) {
    note.says("creates an empty log for {}{}", home_.key().text(),
              promise_.possibly_longer() ? ", in doubt" : "")
        .about(subject::log(home_.key().text()));
  });
  born_ = queue_state(/*reset=*/true);
  record_promise();
}

WalSequence LogFrames::queue_deletion() {
  store_.runtime().note(kNoteLogDelete, [&](Note& note) {
    note.says("deletes its log of {}, which ends at {}", home_.key().text(),
              entry_text(outline_.last()))
        .about(subject::log(home_.key().text()))
        .about(subject::entries(home_.key().text(), 0, outline_.last().index.value));
    about_offsets(note, home_.key(), outline_.start_offset(), outline_.next_offset());
  });
  const WalSequence deleted = store_.wal().append(WalFrame::deletion(home_.key()));
  removed_ = true;
  store_.promises().record({home_.key(), std::nullopt});
  return deleted;
}

// The frame that writes an entry anew. One in a data file needs no `payload`.
WalFrame LogFrames::frame_again(const LogTail& tail, const TailEntry& entry, Slice payload) const {
  WalFrame frame{.key = home_.key(),
                 .meta = entry.meta,
                 .payload = std::move(payload),
                 .payload_crc = entry.crc,
                 .original = entry.sequence,
                 .slot = home_.slot()};
  if (const DataPlace place = tail.data_place(entry.meta.index); place.file != 0)
    frame.refer_to(place);
  return frame;
}

void LogFrames::queue_rewrite(const LogTail& tail) {
  queue_state();
  std::vector<WalFrame> frames;
  for (const TailEntry& t : tail.entries()) frames.push_back(frame_again(tail, t, t.payload));
  if (!frames.empty()) last_sequence_ = store_.wal().append(frames);
}

Result<> LogFrames::copy_forward(Task& task, LogTail& tail, WalPosition end,
                                 ByteCount& copied_bytes) {
  Wal& wal = store_.wal();
  std::vector<LogIndex> wanted;
  for (const TailEntry& t : tail.entries_after(segments_.synced().last.index))
    if (t.at.segment != 0 && t.at < end) wanted.push_back(t.meta.index);
  for (const LogIndex index : wanted) {
    const TailEntry* t = tail.at(index);
    // The entry may have been truncated or dropped while an earlier one was read.
    if (t == nullptr || t->at >= end) continue;
    const WalSequence sequence = t->sequence;
    const bool was_read = !t->in_memory && t->size != 0 && tail.data_place(index).file == 0;
    Result<Slice> payload = was_read ? tail.read_payload(task, index) : Result<Slice>(t->payload);
    t = tail.at(index);
    if (t == nullptr || t->sequence != sequence) continue;
    WalFrame frame = frame_again(tail, *t, TRY(std::move(payload)));
    copied_bytes += frame.payload.size() + kWalFrameHeaderSize;
    // During the next read this frame is written as its own group, which takes whole blocks. Count
    // them, or small frames would be copied for ever without freeing space.
    if (was_read) copied_bytes += 2 * kWalBlock;
    queue(std::move(frame));
  }
  if (state_at_ < end || stated_ != segments_.synced().last) {
    const ByteCount queued = wal.queued_bytes();
    queue_state();
    copied_bytes += wal.queued_bytes() - queued;
  }
  return {};
}

void LogFrames::on_placed(const WalFrame& frame, WalPosition at) {
  if (frame.kind == FrameKind::kHardState && frame.sequence == hard_sequence_) hard_at_ = at;
  if (frame.kind == FrameKind::kState) state_at_ = at;
}

}  // namespace taffrail
