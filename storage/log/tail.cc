#include "storage/log/tail.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "storage/checkpointer.h"
#include "storage/log/tail_cache.h"
#include "storage/wal/files.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

/// Commands lie in a chunk's header, which is read and parsed for any batch of the chunk.
constexpr size_t kChunkCommandsMax = 2048;
/// A chunk of references takes a few hundred bytes, so this many share a write.
constexpr size_t kChunksPerWrite = 32;

}  // namespace

const TailEntry* LogTail::at(LogIndex index) const {
  if (entries_.empty() || index < entries_.front().meta.index || index > entries_.back().meta.index)
    return nullptr;
  return &entries_[static_cast<size_t>(index - entries_.front().meta.index)];
}

Result<Slice> LogTail::read_payload(Task& task, LogIndex index) {
  for (;;) {
    const TailEntry* t = at(index);
    if (t == nullptr) return fail(Errc::kOutOfRange, "the entry was truncated while it was read");
    if (t->in_memory || t->size == 0) return t->payload;
    const TailEntry seen = *t;
    CHECK(seen.at.segment != 0, "what is not written yet is in memory");
    if (index <= segments_.flushed().last.index) {
      // Flushed meanwhile: its segment has it.
      const std::shared_ptr<Segment> segment = segments_.segment_of(index);
      if (!segment) return fail(Errc::kOutOfRange, "the entry was deleted while it was read");
      const auto chunk = TRY(segment->read_directory(task, index));
      for (size_t i = 0; i < chunk->envelopes.size(); ++i) {
        if (chunk->envelopes[i].meta.index != index) continue;
        return TRY(segment->read_payloads(task, *chunk, i, i + 1)).front().payload;
      }
      return fail(Errc::kCorrupt,
                  fmt::format("{} does not hold entry {}", segment->path(), index.value));
    }
    if (data_place(index).file != 0) return read_placed(task, seen);
    Result<Slice> read = store_.wal().read_payload(task, seen.at, home_.key(), index, seen.sequence,
                                                   seen.size, seen.crc);
    if (!read && read.error().code == Errc::kCorrupt) {
      // The write-ahead log is damaged. Recovery sets it aside and fetches the rest from peers.
      store_.wal().fail_for_good(read.error());
      return read;
    }
    if (read || read.error().code != Errc::kNotFound) return read;
    // The write-ahead segment was released during the read: the entry was copied forward, or
    // flushed.
    t = at(index);
    if (t != nullptr && t->at == seen.at && index > segments_.flushed().last.index)
      return fail(Errc::kCorrupt,
                  fmt::format("{}: entry {} is missing from the write-ahead log: {}",
                              home_.key().text(), index.value, read.error().message));
  }
}

Result<Slice> LogTail::read_placed(Task& task, const TailEntry& seen) {
  const LogIndex index = seen.meta.index;
  const DataPlace place = data_place(index);
  CHECK(place.file != 0 && place.size == seen.size, "I-S14 an entry has the size of its place");
  Result<Slice> read = store_.data_files().read_verified(task, {place, seen.crc});
  if (read || read.error().code != Errc::kCorrupt) return read;
  if (index < outline_.first_index())
    return fail(Errc::kOutOfRange, "the entry was deleted while it was read");
  if (data_place(index) != place) return read;
  std::ranges::lower_bound(placed_, index, {}, &Placed::index)->is_damaged = true;
  // A committed entry becomes a hole once it is in a segment. Any other one ends the log, which
  // only recovery may do.
  if (index <= outline_.committed())
    store_.checkpointer().want_flush_through(home_.slot(), index);
  else
    store_.wal().fail_for_good(read.error());
  return read;
}

DataPlace LogTail::data_place(LogIndex index) const {
  const auto found = std::ranges::lower_bound(placed_, index, {}, &Placed::index);
  return found != placed_.end() && found->index == index ? found->place : DataPlace{};
}

void LogTail::add_places_in(uint64_t file, std::vector<DataPlace>& out) const {
  for (const auto& segment : segments_.all())
    for (const DataPlace& place :
         std::ranges::equal_range(segment->places(), file, {}, &DataPlace::file))
      out.push_back(place);
  for (const Placed& placed : placed_)
    if (placed.place.file == file) out.push_back(placed.place);
}

LogIndex LogTail::durable_index() const {
  const WalSequence durable = store_.wal().durable();
  // The answer is nearly always close to the end, and the rest of a long tail is cold.
  size_t span = 8;
  while (span < entries_.size() && entries_[entries_.size() - span].sequence > durable) span *= 8;
  const auto from = entries_.end() - static_cast<std::ptrdiff_t>(std::min(span, entries_.size()));
  const auto after = std::partition_point(
      from, entries_.end(), [&](const TailEntry& t) { return t.sequence <= durable; });
  if (after == entries_.end()) return outline_.last().index;
  return after->meta.index - 1;
}

ByteCount LogTail::rewrite_bytes() const {
  constexpr ByteCount kStateBytes = 512;
  const auto entries = static_cast<ByteCount>(outline_.last().index - segments_.flushed_index());
  return kStateBytes + entries * kWalFrameHeaderSize + unflushed_bytes() +
         placed_.size() * PlacedBatch::kEncodedBytes - placed_bytes_;
}

// --- Adding and dropping entries. ---

const Slice& LogTail::append(const Entry& entry, WalSequence original, uint32_t crc,
                             const DataPlace& place) {
  const EntryMeta& meta = entry.meta;
  CHECK(entries_.empty() || entries_.back().meta.index + 1 == meta.index,
        "entries of the tail are found by their distance from its front");
  const bool in_memory = place.file == 0;
  const uint32_t size = !in_memory ? place.size : static_cast<uint32_t>(entry.payload.size());
  outline_.append(meta, entry.payload);
  if (!in_memory) add_place(meta.index, place);
  const TailEntry& added = entries_.emplace_back(
      meta,
      in_memory ? store_.cache().add(home_.slot(), meta.index, original, entry.payload) : Slice(),
      original, WalPosition{}, size, crc, in_memory, /*copied=*/false);
  uncommitted_bytes_ += size;
  uncommitted_batch_bytes_ += added.batch_size();
  unflushed_batch_bytes_ += added.batch_size();
  return added.payload;
}

void LogTail::add_place(LogIndex index, const DataPlace& place) {
  CHECK(placed_.empty() || placed_.back().index < index, "places ascend by entry");
  placed_.push_back({index, place});
  placed_bytes_ += place.size;
}

void LogTail::on_placed(const WalFrame& frame, WalPosition position) {
  if (frame.kind != FrameKind::kEntry && frame.kind != FrameKind::kPlacedEntry) return;
  const LogIndex index = frame.meta.index;
  TailEntry* t = find(index);
  // The entry may have been truncated and replaced meanwhile.
  const bool gone = t == nullptr || t->sequence != frame.original;
  if (frame.kind == FrameKind::kPlacedEntry && frame.sequence == frame.original) {
    const DataPlace place = PlacedBatch::decode(frame.payload)->place;
    if (gone || index <= segments_.flushed().last.index) {
      store_.data_files().release_after_checkpoint(place.file);
    } else {
      add_place(index, place);
    }
  }
  if (gone) return;
  if (index <= outline_.committed() && is_worth_a_write(committed_unflushed_bytes_))
    store_.checkpointer().want_flush(home_.slot());
  t->at = position;
  t->copied = frame.sequence != frame.original;
}

// Retention by size uses these sums: an underflow would delete everything.
void LogTail::take(ByteCount& sum, ByteCount bytes) {
  CHECK(sum >= bytes, "no more bytes leave the tail than it counts");
  sum -= bytes;
}

void LogTail::commit(LogIndex index) {
  for (; outline_.committed() < index; outline_.commit_next()) {
    const TailEntry* t = at(outline_.committed() + 1);
    if (t == nullptr || t->meta.index <= segments_.flushed().last.index) continue;
    take(uncommitted_bytes_, t->size);
    take(uncommitted_batch_bytes_, t->batch_size());
    committed_unflushed_bytes_ += t->size;
  }
  if (is_worth_a_write(committed_unflushed_bytes_)) store_.checkpointer().want_flush(home_.slot());
}

void LogTail::uncount(const TailEntry& entry) {
  if (entry.in_memory) store_.cache().remove(entry.size);
  if (entry.meta.index > segments_.flushed().last.index) {
    take(entry.meta.index <= outline_.committed() ? committed_unflushed_bytes_ : uncommitted_bytes_,
         entry.size);
    if (entry.meta.index > outline_.committed()) take(uncommitted_batch_bytes_, entry.batch_size());
    take(unflushed_batch_bytes_, entry.batch_size());
  }
}

void LogTail::truncate_from(LogIndex from) {
  CHECK(at(from) != nullptr && from > segments_.flushed().last.index,
        "uncommitted entries are only in the tail");
  outline_.truncate_from(at(from)->meta);
  for (; at(from) != nullptr; entries_.pop_back()) uncount(entries_.back());
  release_dropped_places();
}

void LogTail::drop_through(LogIndex index) {
  for (; !entries_.empty() && entries_.front().meta.index <= index; entries_.pop_front())
    uncount(entries_.front());
  release_dropped_places();
  CHECK(!entries_.empty() || (placed_.empty() && placed_bytes_ == 0),
        "I-S16 places leave with their entries");
  CHECK(!entries_.empty() || unflushed_bytes() == 0, "bytes leave with their entries");
}

void LogTail::drop_flushed_front() {
  while (!entries_.empty() && !entries_.front().in_memory &&
         entries_.front().meta.index <= segments_.flushed().last.index)
    entries_.pop_front();
}

// Call when entries have left the tail.
void LogTail::release_dropped_places() {
  std::erase_if(placed_, [this](const Placed& placed) {
    if (at(placed.index) != nullptr) return false;
    take(placed_bytes_, placed.place.size);
    store_.data_files().release_after_checkpoint(placed.place.file);
    return true;
  });
}

bool LogTail::is_cached(LogIndex index, WalSequence sequence) const {
  const TailEntry* t = at(index);
  return t != nullptr && t->sequence == sequence && t->in_memory;
}

bool LogTail::evict(LogIndex index) {
  TailEntry& t = *find(index);
  if (t.at.segment == 0) return false;
  t.in_memory = false;
  t.payload = Slice();
  store_.cache().remove(t.size);
  drop_flushed_front();
  return true;
}

// --- Moving entries to segments. ---

bool LogTail::awaits_flush(LogIndex index) const {
  return index > segments_.flushed().last.index && index <= outline_.committed() &&
         data_place(index).file == 0 && is_flush_due();
}

// Others may commit an entry before it has its place here. A chunk would write it a second time.
LogIndex LogTail::last_flushable() const {
  return store_.data_files().takes_runs() ? std::min(outline_.committed(), durable_index())
                                          : outline_.committed();
}

// Uncommitted entries may have places too, which at worst delays the write until their commit.
bool LogTail::is_worth_a_write(ByteCount bytes) const {
  const ByteCount chunk = store_.options().chunk_bytes;
  return bytes >= chunk + placed_bytes_ || bytes / kChunksPerWrite >= chunk;
}

bool LogTail::is_flush_due() const {
  ByteCount bytes = committed_unflushed_bytes_;
  const LogIndex last = std::max(last_flushable(), segments_.flushed_index());
  for (LogIndex i = last + 1; i <= outline_.committed(); ++i) take(bytes, at(i)->size);
  return is_worth_a_write(bytes);
}

// Committed entries go to a segment if they are worth a chunk, or were copied forward before.
std::optional<LogIndex> LogTail::flush_due_before(WalPosition end) const {
  std::optional<LogIndex> last;
  bool copied = false;
  for (const TailEntry& t : entries_after(segments_.flushed_index())) {
    if (t.meta.index > outline_.committed() || t.at.segment == 0) continue;
    if (t.at < end) last = t.meta.index;
    copied = copied || (t.copied && t.at < end);
  }
  return copied || committed_unflushed_bytes_ >= store_.options().quiet_bytes ? last : std::nullopt;
}

// A chunk takes up to options.chunk_bytes, or one entry if that is larger. Batches in data files
// stay there. Returns false if the log's start moved past an entry while an earlier one was read.
Result<bool> LogTail::add_chunk(Task& task, SegmentSet::Chunks& chunks, LogIndex from,
                                LogIndex last) {
  SegmentSet::Chunks::Extent& chunk = chunks.extents.emplace_back();
  size_t commands = 0;
  const int64_t span = segments_.chunk_span_ms();
  for (LogIndex i = from; i <= last; ++i, ++chunk.count) {
    const TailEntry* t = at(i);
    if (t == nullptr) return false;
    const int64_t time =
        t->meta.kind == EntryKind::kBatch ? std::max<int64_t>(t->meta.max_timestamp, -1) : -1;
    if (chunk.count > 0 &&
        (chunk.bytes + t->size > store_.options().chunk_bytes || chunk.count >= kChunkEntriesMax ||
         commands >= kChunkCommandsMax || (chunk.began_ms >= 0 && time - chunk.began_ms > span)))
      break;
    if (t->meta.kind == EntryKind::kCommand) ++commands;
    if (chunk.began_ms < 0) chunk.began_ms = time;
    chunk.bytes += t->size;
    chunks.crcs.push_back(t->crc);
    Entry& entry = chunks.entries.emplace_back(Entry{t->meta, {}});
    if (chunks.places.emplace_back(data_place(i)).file != 0) continue;
    chunks.copied_bytes += t->size;
    entry.payload = t->payload;
    if (t->in_memory || t->size == 0) continue;
    Result<Slice> payload = read_payload(task, i);
    if (!payload && payload.error().code == Errc::kOutOfRange) return false;
    entry.payload = TRY(std::move(payload));
  }
  return true;
}

Result<> LogTail::flush_chunks(Task& task, LogIndex at_least) {
  const LogIndex first = segments_.flushed_index() + 1;
  const LogIndex last = std::min(std::max(last_flushable(), at_least), outline_.committed());
  if (first > last) return {};
  SegmentSet::Chunks chunks;
  const auto expected = static_cast<size_t>(std::min<int64_t>(last - first + 1, 512));
  chunks.entries.reserve(expected);
  chunks.crcs.reserve(expected);
  chunks.places.reserve(expected);
  // The write takes further chunks as long as it is small, and there are references left.
  for (LogIndex next = first; next <= last;) {
    if (!TRY(add_chunk(task, chunks, next, last))) return {};
    next = chunks.entries.back().meta.index + 1;
    const ByteCount size = chunks.copied_bytes + chunks.entries.size() * kEnvelopeSize;
    if (size >= store_.options().chunk_bytes / 2 || placed_.empty() || placed_.back().index < next)
      break;
  }
  TRY(segments_.append(task, chunks));
  const LogIndex flushed = segments_.flushed().last.index;
  for (LogIndex i = first; i <= flushed; ++i)
    if (const TailEntry* t = at(i)) {
      take(committed_unflushed_bytes_, t->size);
      take(unflushed_batch_bytes_, t->batch_size());
    }
  std::erase_if(placed_, [&](const Placed& placed) {
    if (placed.index > flushed) return false;
    take(placed_bytes_, placed.place.size);
    // The batch got its place while the chunk was written with a copy of it.
    if (chunks.places[static_cast<size_t>(placed.index - first)] != placed.place)
      store_.data_files().release_after_checkpoint(placed.place.file);
    else if (const auto segment = placed.is_damaged ? segments_.segment_of(placed.index) : nullptr)
      segments_.record_damage(*segment, placed.index);
    return true;
  });
  drop_flushed_front();
  return {};
}

Result<> LogTail::restore_to_segments(Task& task, bool damaged) {
  const auto lock = TRY(store_.checkpointer().lock_files(task));
  commit(outline_.last().index);
  while (segments_.flushed_index() < outline_.last().index) {
    const LogIndex first = segments_.flushed_index() + 1;
    const Result<> flushed = flush_chunks(task, outline_.last().index);
    // The reserve is kept for rewriting these entries, which a chunk makes needless.
    if (!flushed && flushed.error().code == Errc::kNoSpace &&
        TRY(store_.wal().files().give_up_reserve(task, 64_KiB)))
      continue;
    TRY(flushed);
    for (LogIndex i = first; damaged && i <= segments_.flushed_index(); ++i)
      segments_.all().back()->add_hole_at(i);
  }
  drop_through(outline_.last().index);
  return segments_.sync(task);
}

}  // namespace taffrail
