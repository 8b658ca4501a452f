// A log's frames in the write-ahead log: where they were written, which payloads stay in memory,
// and how live frames leave a file that is about to be released.
#include <algorithm>
#include <ranges>

#include "base/check.h"
#include "storage/checkpointer.h"
#include "storage/log/log.h"
#include "storage/log/tail_cache.h"
#include "storage/notes.h"
#include "storage/promises.h"
#include "storage/store.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

// Most of a long tail is already in segments, and is kept only for readers.
auto entries_after(const auto& tail, LogIndex index) {
  const auto first = std::partition_point(tail.begin(), tail.end(),
                                          [&](const auto& t) { return t.meta.index <= index; });
  return std::ranges::subrange(first, tail.end());
}

const NoteKind kNoteLogCreate("log.create");
const NoteKind kNoteLogDelete("log.delete");

}  // namespace

void Log::queue_creation(int64_t joined, bool in_doubt) {
  store_.runtime().note(kNoteLogCreate, [&](Note& note) {
    note.says("creates an empty log for {}{}", key_.text(), in_doubt ? ", in doubt" : "")
        .about(subject::log(key_.text()));
  });
  possibly_longer_ = hard_state_doubtful_ = in_doubt;
  joined_ = joined;
  born_ = push_state(true);
  record_promise();
}

WalSequence Log::queue_deletion() {
  store_.runtime().note(kNoteLogDelete, [&](Note& note) {
    note.says("deletes its log of {}, which ends at {}", key_.text(), entry_text(last_))
        .about(subject::log(key_.text()))
        .about(subject::entries(key_.text(), 0, last_.index.value));
    about_offsets(note, key_, start_offset_, next_offset_);
  });
  const WalSequence deleted = store_.wal().append(WalFrame::deletion(key_));
  removed_ = true;
  store_.promises().record({key_, std::nullopt});
  return deleted;
}

void Log::on_placed(const WalFrame& frame, WalPosition at) {
  if (frame.kind == FrameKind::kHardState && frame.sequence == hard_sequence_) hard_at_ = at;
  if (frame.kind == FrameKind::kState) state_at_ = at;
  if (frame.kind != FrameKind::kEntry && frame.kind != FrameKind::kPlacedEntry) return;
  const LogIndex index = frame.meta.index;
  Tail* t = tail_at(index);
  // The entry may have been truncated and replaced meanwhile.
  const bool gone = t == nullptr || t->sequence != frame.original;
  if (frame.kind == FrameKind::kPlacedEntry && frame.sequence == frame.original) {
    const DataPlace place = PlacedBatch::decode(frame.payload)->place;
    if (gone || index <= flushed_.last.index) {
      store_.data_files().release_after_checkpoint(place.file);
    } else {
      CHECK(placed_.empty() || placed_.back().index < index, "places ascend by entry");
      placed_.push_back({index, place});
    }
  }
  if (gone) return;
  if (index <= committed_ && committed_unflushed_bytes_ >= store_.options().chunk_bytes)
    store_.checkpointer().want_flush(slot_);
  t->at = at;
  t->copied = frame.sequence != frame.original;
}

ByteCount Log::rewrite_bytes() const {
  constexpr ByteCount kStateBytes = 512;
  const auto entries = static_cast<ByteCount>(last_.index - flushed_index());
  ByteCount all =
      kStateBytes + entries * kWalFrameHeaderSize + uncommitted_bytes_ + committed_unflushed_bytes_;
  for (const Placed& placed : placed_) all = all + kPlaceSize + 4 - placed.place.size;
  return all;
}

// --- Payloads in memory. ---

bool Log::is_cached(LogIndex index, WalSequence sequence) const {
  const Tail* t = tail_at(index);
  return t != nullptr && t->sequence == sequence && t->in_memory;
}

bool Log::evict(LogIndex index) {
  Tail& t = *tail_at(index);
  if (t.at.segment == 0) return false;
  t.in_memory = false;
  t.payload = Slice();
  store_.cache().remove(t.size);
  drop_flushed_front();
  return true;
}

bool Log::awaits_flush(LogIndex index) const {
  return index > flushed_.last.index && index <= committed_ && data_place(index).file == 0 &&
         committed_unflushed_bytes_ >= store_.options().chunk_bytes;
}

// --- Releasing the write-ahead log. ---

// Committed entries go to a segment if they are worth a chunk, or were copied forward before.
std::optional<LogIndex> Log::flush_due_before(WalPosition end) const {
  const LogIndex flushed = flushed_index();
  std::optional<LogIndex> last;
  bool copied = false;
  for (const Tail& t : entries_after(tail_, flushed)) {
    if (t.meta.index > committed_ || t.at.segment == 0) continue;
    if (t.at < end) last = t.meta.index;
    copied = copied || (t.copied && t.at < end);
  }
  return copied || committed_unflushed_bytes_ >= store_.options().quiet_bytes ? last : std::nullopt;
}

void Log::queue_state_if_synced() {
  if (stated_ != synced_.last) push_state(false);
}

Result<> Log::copy_forward(Task& task, WalPosition end, ByteCount& copied_bytes) {
  Wal& wal = store_.wal();
  std::vector<LogIndex> wanted;
  for (const Tail& t : entries_after(tail_, synced_.last.index))
    if (t.at.segment != 0 && t.at < end) wanted.push_back(t.meta.index);
  for (const LogIndex index : wanted) {
    const Tail* t = tail_at(index);
    // The entry may have been truncated or dropped while an earlier one was read.
    if (t == nullptr || t->at >= end) continue;
    const WalSequence sequence = t->sequence;
    const bool was_read = !t->in_memory && t->size != 0 && data_place(index).file == 0;
    Result<Slice> payload = was_read ? read_tail_payload(task, index) : Result<Slice>(t->payload);
    t = tail_at(index);
    if (t == nullptr || t->sequence != sequence) continue;
    WalFrame frame = frame_again(*t, TRY(std::move(payload)));
    copied_bytes += frame.payload.size() + kWalFrameHeaderSize;
    // During the next read this frame is written as its own group, which takes whole blocks. Count
    // them, or small frames would be copied for ever without freeing space.
    if (was_read) copied_bytes += 2 * kWalBlock;
    last_sequence_ = wal.append(std::move(frame));
  }
  if (state_at_ < end || stated_ != synced_.last) {
    const ByteCount queued = wal.queued_bytes();
    push_state(false);
    copied_bytes += wal.queued_bytes() - queued;
  }
  return {};
}

}  // namespace taffrail
