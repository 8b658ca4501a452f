// The places that a log has in data files: first beside its tail, then in its segments.
#include <algorithm>

#include "base/check.h"
#include "storage/checkpointer.h"
#include "storage/log/log.h"
#include "storage/store.h"

namespace taffrail {

DataPlace Log::data_place(LogIndex index) const {
  const auto found = std::ranges::lower_bound(placed_, index, {}, &Placed::index);
  return found != placed_.end() && found->index == index ? found->place : DataPlace{};
}

// Call when entries have left the tail.
void Log::release_dropped_places() {
  std::erase_if(placed_, [this](const Placed& placed) {
    if (tail_at(placed.index) != nullptr) return false;
    store_.data_files().release_after_checkpoint(placed.place.file);
    return true;
  });
}

void Log::add_places_in(uint64_t file, std::vector<DataPlace>& out) const {
  for (const auto& segment : segments_)
    for (const DataPlace& place :
         std::ranges::equal_range(segment->places(), file, {}, &DataPlace::file))
      out.push_back(place);
  for (const Placed& placed : placed_)
    if (placed.place.file == file) out.push_back(placed.place);
}

std::set<uint64_t> Log::data_files() const {
  std::set<uint64_t> files;
  for (const auto& segment : segments_)
    for (const DataPlace& place : segment->places()) files.insert(files.end(), place.file);
  return files;
}

// The frame that writes an entry anew. One in a data file needs no `payload`.
WalFrame Log::frame_again(const Tail& entry, Slice payload) const {
  WalFrame frame{.kind = FrameKind::kEntry,
                 .key = key_,
                 .meta = entry.meta,
                 .payload = std::move(payload),
                 .payload_crc = entry.crc,
                 .original = entry.sequence,
                 .slot = slot_,
                 .sequence = {}};
  if (const DataPlace place = data_place(entry.meta.index); place.file != 0) frame.refer_to(place);
  return frame;
}

Result<Slice> Log::read_placed(Task& task, const Tail& seen) {
  const LogIndex index = seen.meta.index;
  const DataPlace place = data_place(index);
  CHECK(place.file != 0 && place.size == seen.size, "I-S14 an entry has the size of its place");
  Result<Slice> read = store_.data_files().read_verified(task, {place, seen.crc});
  if (read || read.error().code != Errc::kCorrupt) return read;
  if (index < first_index())
    return fail(Errc::kOutOfRange, "the entry was deleted while it was read");
  if (data_place(index) != place) return read;
  // A committed entry becomes a hole once it is in a segment. Any other one ends the log, which
  // only recovery may do.
  if (index <= committed_)
    store_.checkpointer().want_flush_through(slot_, index);
  else
    store_.wal().fail_for_good(read.error());
  return read;
}

// Others may commit an entry before it has its place here. A chunk would write it a second time.
LogIndex Log::last_flushable() const {
  return store_.data_files().takes_runs() ? std::min(committed_, durable_index()) : committed_;
}

bool Log::has_whole_chunk() const {
  ByteCount bytes = committed_unflushed_bytes_;
  const LogIndex last = std::max({last_flushable(), flushed_.last.index, prefix_.index});
  for (LogIndex i = last + 1; i <= committed_; ++i) take(bytes, tail_at(i)->size);
  return bytes >= store_.options().chunk_bytes;
}

}  // namespace taffrail
