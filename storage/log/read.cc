// Reading a log, wherever its entries lie.
#include <fmt/core.h>

#include <algorithm>

#include "storage/compaction/compacted_file.h"
#include "storage/log/parts.h"

namespace taffrail {
namespace {

void add_taken(std::vector<Entry>& out, const EntryMeta& meta, Slice payload) {
  out.emplace_back(meta, std::move(payload), std::nullopt);
}
void add_taken(std::vector<Slice>& out, const EntryMeta&, Slice payload) {
  out.push_back(std::move(payload));
}

template <class T>
bool met_damage(const Result<T>& read) {
  return !read && read.error().code == Errc::kCorrupt;
}

// How many of `available` entries a read makes space for beforehand.
size_t reserved_for(int64_t available) {
  return static_cast<size_t>(std::clamp<int64_t>(available, 0, 16));
}

}  // namespace

std::optional<std::pair<EntryMeta, LogIndex>> Log::run_without_batches(LogIndex index) const {
  if (const TailEntry* t = tail_.at(index)) {
    if (t->meta.kind == EntryKind::kBatch) return std::nullopt;
    const auto holds_no_offset = [offset = t->meta.base_offset](const TailEntry& later) {
      return later.meta.next_offset() <= offset;
    };
    // Most runs are short, and most of a long tail is cold.
    const auto from = tail_.entries().begin() + (index - tail_.entries().front().meta.index);
    std::ptrdiff_t span = 4;
    while (span < tail_.entries().end() - from && holds_no_offset(from[span])) span *= 8;
    const auto end = std::partition_point(from, from + std::min(span, tail_.entries().end() - from),
                                          holds_no_offset);
    return std::pair(t->meta, index + (end - from));
  }
  const std::shared_ptr<Segment> segment = segments_.segment_of(index);
  if (!segment) return std::nullopt;
  const std::vector<ChunkRef>& chunks = segment->chunks();
  auto chunk = std::ranges::upper_bound(chunks, index, {}, &ChunkRef::next_index);
  if (chunk == chunks.end() || chunk->first_index > index || chunk->has_batches())
    return std::nullopt;
  const EntryMeta meta{index, {}, EntryKind::kCommand, chunk->base_offset};
  // A gap between two chunks is a hole, which the read has to meet.
  for (; chunk != chunks.end() && chunk->first_index <= index && !chunk->has_batches(); ++chunk)
    index = chunk->next_index;
  return std::pair(meta, index);
}

// A run of entries that are all wanted is one read. The commands between two batches lie in the
// chunk's header, so they do not end a run of batches.
Log::PickedRun Log::pick_run(std::span<const Envelope> envelopes, size_t from, Seek seek,
                             const Picker& pick) {
  PickedRun run{.end = from, .next = from};
  while (run.next < envelopes.size()) {
    const Envelope& envelope = envelopes[run.next++];
    const Pick picked = pick(envelope.meta, envelope.size);
    if (picked == Pick::kTake) run.end = run.next;
    run.stops = picked == Pick::kStop;
    const bool bridges =
        seek == Seek::kBatches && envelope.meta.kind != EntryKind::kBatch && run.end > from;
    if (run.stops || (picked == Pick::kSkip && !bridges)) break;
  }
  return run;
}

// Takes what `pick` wants from `from` on. Everything is looked up again after each wait: meanwhile
// the tail may have been evicted, flushed and dropped, and segments removed.
template <class Taken>
Result<bool> Log::read_run(Task& task, LogIndex from, Seek seek, const Picker& pick,
                           std::vector<Taken>& out) {
  const uint64_t cuts = outline_.cuts();
  LogIndex index = from;
  while (index <= last_index()) {
    // Compaction took the entry during a wait: its records are in another file now.
    if (index < first_index() && compacted()) return false;
    const TailEntry* t = tail_.at(index);
    const bool may_skip =
        seek == Seek::kBatches && (t == nullptr || t->meta.kind != EntryKind::kBatch);
    if (const auto run = may_skip ? run_without_batches(index) : std::nullopt) {
      if (pick(run->first, 0) == Pick::kStop) return true;
      index = run->second;
      continue;
    }
    if (t != nullptr && (t->in_memory || t->size == 0 || index > segments_.flushed().last.index)) {
      const EntryMeta meta = t->meta;
      const Pick picked = pick(meta, t->size);
      if (picked == Pick::kStop) return true;
      ++index;
      if (picked == Pick::kSkip) continue;
      if (t->in_memory || t->size == 0) {
        add_taken(out, meta, t->payload);
        continue;
      }
      Result<Slice> payload = tail_.read_payload(task, meta.index);
      if (outline_.cuts() != cuts || (compacted() && meta.index < first_index())) return false;
      // The entry went to a segment during the read. Reading it there records the hole.
      if (met_damage(payload) && meta.index <= segments_.flushed_index()) return false;
      // The entries before damage are returned. The next read reports it.
      if (met_damage(payload) && !out.empty()) return true;
      add_taken(out, meta, TRY(std::move(payload)));
      continue;
    }

    const std::shared_ptr<Segment> segment = segments_.segment_of(index);
    Result<std::shared_ptr<const ChunkDirectory>> directory =
        segment ? segment->read_directory(task, index)
                : fail(Errc::kCorrupt,
                       fmt::format("{}: cannot read entry {} of {}: its segment is missing",
                                   home_.directory(), index.value, key_.text()));
    if (outline_.cuts() != cuts) return false;
    if (segment && met_damage(directory)) segments_.record_damage(*segment, index);
    if (met_damage(directory) && !out.empty()) return true;
    const auto chunk = TRY(std::move(directory));
    const auto& envelopes = chunk->envelopes;
    const auto first = std::ranges::lower_bound(envelopes, index, {},
                                                [](const Envelope& e) { return e.meta.index; });
    for (auto at = static_cast<size_t>(first - envelopes.begin()); at < envelopes.size();) {
      const PickedRun run = pick_run(envelopes, at, seek, pick);
      if (at < run.end) {
        Result<std::vector<Entry>> read = segment->read_payloads(task, *chunk, at, run.end);
        // The places of a removed segment may be freed, which is no damage.
        if (outline_.cuts() != cuts || (!read && segment->next() <= first_index())) return false;
        if (met_damage(read)) segments_.record_damage(*segment, index);
        if (met_damage(read) && !out.empty()) return true;
        std::vector<Entry> entries = TRY(std::move(read));
        for (Entry& entry : entries)
          if (seek == Seek::kEntries || entry.meta.kind == EntryKind::kBatch)
            add_taken(out, entry.meta, std::move(entry.payload));
        if (entries.size() < run.end - at) return true;
      }
      if (run.stops) return true;
      at = run.next;
    }
    index = chunk->next_index;
  }
  return true;
}

Result<std::vector<Entry>> Log::read_entries(Task& task, LogIndex from, ByteCount max_bytes,
                                             size_t max_entries) {
  std::vector<Entry> out;
  for (;;) {
    if (from < first_index() || from > last_index() + 1)
      return fail(Errc::kOutOfRange,
                  fmt::format("{} holds entries {} to {}, but entry {} was requested", key_.text(),
                              first_index().value, last_index().value, from.value));
    out.clear();
    out.reserve(std::min(max_entries, reserved_for(last_index() + 1 - from)));
    ByteCount bytes = 0;
    size_t taken = 0;
    const auto pick = [&](const EntryMeta&, uint32_t size) {
      if (taken > 0 && (taken >= max_entries || bytes + size > max_bytes)) return Pick::kStop;
      ++taken;
      bytes += size;
      return Pick::kTake;
    };
    if (TRY(read_run(task, from, Seek::kEntries, std::ref(pick), out))) return out;
  }
}

LogIndex Log::find_index(Offset offset) const {
  // The tail first: consumers mostly read near the end.
  if (!tail_.entries().empty() && tail_.entries().front().meta.base_offset <= offset) {
    const auto is_before = [&](const TailEntry& t) { return t.meta.next_offset() <= offset; };
    const auto end = tail_.entries().end();
    const std::ptrdiff_t all = std::ssize(tail_.entries());
    std::ptrdiff_t span = 2;
    while (span < all && !is_before(end[-span])) span *= 8;
    const auto found = std::partition_point(end - std::min(span, all), end, is_before);
    return found == end ? last_index() + 1 : found->meta.index;
  }
  for (const auto& patch : segments_.patches()) {
    if (offset < patch->base() || patch->next_offset() <= offset || patch->next() <= first_index())
      continue;
    const auto chunk =
        std::partition_point(patch->chunks().begin(), patch->chunks().end(),
                             [&](const ChunkRef& c) { return c.next_offset <= offset; });
    return chunk->first_index;
  }
  const auto segment = std::ranges::partition_point(
      segments_.all(), [&](const auto& s) { return s->next_offset() <= offset; });
  if (segment != segments_.all().end()) {
    const std::vector<ChunkRef>& chunks = (*segment)->chunks();
    const auto chunk = std::ranges::upper_bound(chunks, offset, {}, &ChunkRef::next_offset);
    if (chunk != chunks.end() && chunk->base_offset <= offset) return chunk->first_index;
  }
  if (offset >= next_offset()) return last_index() + 1;
  // The offset lies in a hole. Only the first of the lost entries is sure not to come after it. A
  // read there reports the hole, and a log that begins there keeps the offset.
  LogIndex first = first_index();
  for (const auto* files : {&segments_.all(), &segments_.patches()})
    for (const auto& file : *files) {
      const std::vector<ChunkRef>& chunks = file->chunks();
      const auto after = std::ranges::upper_bound(chunks, offset, {}, &ChunkRef::next_offset);
      if (after != chunks.begin()) first = std::max(first, std::prev(after)->next_index);
    }
  return first;
}

Result<std::vector<Slice>> Log::read_batches(Task& task, Offset from, Offset end, ByteCount max) {
  for (;;) {
    if (from < start_offset() || from > next_offset())
      return fail(Errc::kOutOfRange,
                  fmt::format("{} holds offsets {} to {}, but offset {} was requested", key_.text(),
                              start_offset().value, next_offset().value, from.value));
    if (compacted() && from < prefix_offset()) return read_compacted(task, from, end, max);
    ByteCount bytes = 0;
    const LogIndex begin = std::max(find_index(from), first_index());
    const auto pick = [&](const EntryMeta& meta, uint32_t size) {
      if (meta.kind != EntryKind::kBatch || meta.next_offset() <= from)
        return meta.base_offset >= end ? Pick::kStop : Pick::kSkip;
      if (meta.base_offset >= end || meta.next_offset() > end) return Pick::kStop;
      if (bytes > 0 && bytes + size > max) return Pick::kStop;
      bytes += size;
      return Pick::kTake;
    };
    std::vector<Slice> batches;
    batches.reserve(reserved_for(last_index() + 1 - begin));
    if (TRY(read_run(task, begin, Seek::kBatches, std::ref(pick), batches))) return batches;
  }
}

Result<std::optional<BatchByTime>> Log::find_batch_by_time(Task& task, int64_t timestamp_ms,
                                                           Offset end, Offset from) {
  for (;;) {
    const Offset least = std::max(from, start_offset());
    if (const auto file = compacted(); file && least < prefix_offset()) {
      const std::vector<Entry> old = TRY(file->read_batches(task, {least, end, timestamp_ms}, 0));
      if (!old.empty()) return BatchByTime{old.front().meta, old.front().payload};
      from = file->state().next_offset;
      continue;
    }
    // Chunks whose newest batch is older are passed by without reading them.
    std::optional<LogIndex> begin;
    const auto search = [&](const std::vector<std::shared_ptr<Segment>>& files) {
      for (const auto& segment : files) {
        if (segment->max_timestamp() < timestamp_ms || segment->next_offset() <= least) continue;
        for (const ChunkRef& chunk : segment->chunks()) {
          if (chunk.max_timestamp < timestamp_ms || chunk.next_offset <= least) continue;
          begin = begin ? std::min(*begin, chunk.first_index) : chunk.first_index;
          return;
        }
      }
    };
    search(segments_.all());
    search(segments_.patches());
    if (!begin)
      for (const TailEntry& t : tail_.entries()) {
        if (t.meta.kind != EntryKind::kBatch || t.meta.max_timestamp < timestamp_ms ||
            t.meta.next_offset() <= least)
          continue;
        begin = t.meta.index;
        break;
      }
    // Lost records may have any time, so the read has to meet their hole.
    if (!holes().empty())
      for_pieces([&](const LogPiece& piece) {
        const Offset first = std::max(least, piece.base_offset);
        if (!piece.lost || first >= std::min(piece.next_offset, end)) return true;
        begin = std::min(begin.value_or(piece.next_index), find_index(first));
        return false;
      });
    if (!begin) return std::nullopt;
    std::vector<Entry> found;
    bool taken = false;
    const bool whole = TRY(read_run(
        task, std::max(*begin, first_index()), Seek::kBatches,
        [&](const EntryMeta& meta, uint32_t) {
          if (taken || meta.base_offset >= end) return Pick::kStop;
          taken = meta.kind == EntryKind::kBatch && meta.max_timestamp >= timestamp_ms &&
                  meta.next_offset() > std::max(from, start_offset()) && meta.next_offset() <= end;
          return taken ? Pick::kTake : Pick::kSkip;
        },
        found));
    if (!whole) continue;
    if (found.empty()) return std::nullopt;
    return BatchByTime{found.front().meta, found.front().payload};
  }
}

// Each chunk is looked up anew: segments come and go meanwhile.
Result<Log::Scrubbed> Log::scrub(Task& task, LogIndex from, ByteCount bytes) {
  const Sweep sweep(task);
  const Background background(task);
  // Batches in data files are scrubbed only once a segment refers to them.
  if (tail_.fills_chunk(store_.options().chunk_bytes)) store_.flush_committed(*this);
  Scrubbed out{.next = std::max(from, first_stored())};
  if (compacted()) TRY(scrub_compacted(task, out, bytes));
  while (out.bytes < bytes) {
    out.next = std::max(out.next, first_index());
    std::shared_ptr<Segment> segment;
    ChunkRef chunk;
    const auto search = [&](const std::vector<std::shared_ptr<Segment>>& files) {
      for (const auto& file : files) {
        if (file->next() <= out.next) continue;
        auto at = std::partition_point(file->chunks().begin(), file->chunks().end(),
                                       [&](const ChunkRef& c) { return c.first_index < out.next; });
        const auto known_bad = [&](const ChunkRef& c) {
          return std::ranges::any_of(file->holes(), [&](const auto& hole) {
            return hole.first <= c.first_index && c.first_index < hole.second;
          });
        };
        while (at != file->chunks().end() && known_bad(*at)) ++at;
        if (at == file->chunks().end() || (segment && at->first_index >= chunk.first_index))
          continue;
        segment = file;
        chunk = *at;
      }
    };
    search(segments_.all());
    search(segments_.patches());
    if (!segment) {
      out.next = first_stored();
      return out;
    }
    const Result<ByteCount> good = segment->check_chunk(task, chunk.first_index);
    if (!good && good.error().code != Errc::kCorrupt) return std::unexpected(good.error());
    if (!good && segment->next() > first_index()) {
      ++out.bad;
      segments_.record_damage(*segment, chunk.first_index);
    }
    out.bytes += uint64_t{chunk.header_bytes} + chunk.data_bytes;
    out.payload_bytes += good.value_or(chunk.data_bytes);
    out.next = chunk.first_index + 1;
  }
  return out;
}

Result<Slice> Log::read_note(Task& task) {
  // The newest segment may be one that was made and got no chunk.
  const std::vector<std::shared_ptr<Segment>> segments = segments_.all();
  for (size_t i = 0; i < std::min<size_t>(segments.size(), 2); ++i) {
    Slice note = TRY(segments[segments.size() - 1 - i]->read_note(task));
    if (!note.empty()) return note;
  }
  return Slice();
}

Result<EntryMeta> Log::read_meta(Task& task, LogIndex index) {
  for (;;) {
    if (index < first_index() || index > last_index())
      return fail(Errc::kOutOfRange,
                  fmt::format("{} holds entries {} to {}, but entry {} was requested", key_.text(),
                              first_index().value, last_index().value, index.value));
    std::optional<EntryMeta> found;
    std::vector<Entry> none;
    const bool whole = TRY(read_run(
        task, index, Seek::kEntries,
        [&](const EntryMeta& meta, uint32_t) {
          if (meta.index == index) found = meta;
          return Pick::kStop;
        },
        none));
    if (!whole) continue;
    if (!found)
      return fail(Errc::kNotFound, fmt::format("entry {} of {} was removed by compaction",
                                               index.value, key_.text()));
    return *found;
  }
}

}  // namespace taffrail
