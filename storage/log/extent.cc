// How much a log holds, of which age, and where it could begin.
#include <algorithm>

#include "storage/compaction/compacted_file.h"
#include "storage/log/parts.h"

namespace taffrail {
namespace {

// The first chunk that ends after entry `index`. Null if there is none.
const ChunkRef* chunk_from(const std::vector<std::shared_ptr<Segment>>& segments, LogIndex index) {
  auto segment =
      std::ranges::partition_point(segments, [&](const auto& s) { return s->next() <= index; });
  for (; segment != segments.end(); ++segment) {
    const std::vector<ChunkRef>& chunks = (*segment)->chunks();
    const auto chunk = std::ranges::upper_bound(chunks, index, {}, &ChunkRef::next_index);
    if (chunk != chunks.end()) return &*chunk;
  }
  return nullptr;
}

}  // namespace

// Segments still describe a chunk whose payloads are damaged, but not one whose header or file is
// lost. Its patch then gives its size and age. A patch may overlap chunks and other patches. Its
// remainder then counts no bytes, because a size that is too high would delete records early.
std::vector<ChunkRef> Log::patched_chunks() const {
  std::vector<ChunkRef> parts;
  LogIndex at;  // Entries below it are accounted for, and so are offsets below `offset`.
  Offset offset;
  for (const auto& patch : segments_.patches()) {
    for (const ChunkRef& chunk : patch->chunks()) {
      at = std::max(at, chunk.first_index);
      offset = std::max(offset, chunk.base_offset);
      while (at < chunk.next_index) {
        const ChunkRef* known = chunk_from(segments_.all(), at);
        if (known != nullptr && known->first_index <= at) {
          at = known->next_index;
          offset = known->next_offset;
          continue;
        }
        ChunkRef part = chunk;
        part.first_index = at;
        part.base_offset = offset;
        if (known != nullptr && known->first_index < chunk.next_index) {
          part.next_index = known->first_index;
          part.next_offset = known->base_offset;
        }
        if (part != chunk) part.data_bytes = part.header_bytes = 0;
        if (part.next_index > first_index()) parts.push_back(part);
        at = part.next_index;
        offset = part.next_offset;
      }
    }
  }
  return parts;
}

ByteCount Log::size_bytes() const {
  ByteCount size = tail_.unflushed_batch_bytes();
  if (compacted()) size += compacted()->size_bytes(start_offset());
  for (const ChunkRef& chunk : patched_chunks()) size += chunk.data_bytes;
  for (const auto& segment : segments_.all()) {
    if (segment->next() <= first_index()) continue;
    size += segment->batch_bytes();
    // The file that holds the log start also holds earlier data. Retention must not count it, or it
    // would delete that much live data.
    if (segment->first() >= first_index()) continue;
    for (const ChunkRef& chunk : segment->chunks()) {
      if (chunk.next_index > first_index()) break;
      size -= chunk.data_bytes;
    }
  }
  return size;
}

ByteCount Log::committed_size_bytes() const {
  return size_bytes() - tail_.uncommitted_batch_bytes();
}
ByteCount Log::uncommitted_bytes() const { return tail_.uncommitted_bytes(); }
ByteCount Log::segment_bytes() const { return segments_.segment_bytes(); }

// A batch in a data file is not copied, and rewrite_bytes() leaves it out.
ByteCount Log::uncommitted_wal_bytes() const {
  return std::min(uncommitted_bytes(), tail_.rewrite_bytes());
}

ByteCount Log::payload_bytes() const {
  ByteCount others = tail_.unflushed_bytes() - tail_.unflushed_batch_bytes();
  for (const auto& segment : segments_.all())
    if (segment->next() > first_index())
      others += segment->payload_bytes() - segment->batch_bytes();
  return size_bytes() + others;
}

std::vector<SegmentInfo> Log::segments() const {
  std::vector<SegmentInfo> infos;
  infos.reserve(segments_.all().size());
  for (const auto& s : segments_.all())
    infos.push_back({.first_index = s->first(),
                     .next_index = s->next(),
                     .base_offset = s->base(),
                     .next_offset = s->next_offset(),
                     .size_bytes = s->payload_bytes(),
                     .max_timestamp = s->max_timestamp()});
  return infos;
}

void Log::for_pieces(const std::function<bool(const LogPiece&)>& visit) const {
  Offset next_offset = start_offset();
  const auto visit_chunk = [&](const ChunkRef& chunk) {
    next_offset = std::max(next_offset, chunk.next_offset);
    return visit({.next_index = chunk.next_index,
                  .base_offset = chunk.base_offset,
                  .next_offset = chunk.next_offset,
                  .size_bytes = chunk.data_bytes,
                  .max_timestamp = chunk.max_timestamp,
                  .other_bytes = chunk.header_bytes});
  };
  // Lost records below the log's start are deleted already, and hold nothing up.
  const auto visit_lost_below = [&](LogIndex index, Offset offset) {
    if (offset <= next_offset) return true;
    return visit(
        {.next_index = index, .base_offset = next_offset, .next_offset = offset, .lost = true});
  };
  if (compacted()) {
    const std::span<const ChunkRef> chunks = compacted()->chunks();
    const auto follows_loss = [&](size_t i) {
      return compacted()->damaged() && !compacted()->check_nothing_lost_before(i);
    };
    for (size_t i = chunks.size() - compacted()->chunks(start_offset()).size(); i < chunks.size();
         ++i) {
      if (follows_loss(i) && !visit_lost_below(chunks[i].first_index, chunks[i].base_offset))
        return;
      if (!visit_chunk(chunks[i])) return;
    }
    if (follows_loss(chunks.size()) && !visit_lost_below(first_index(), prefix_offset())) return;
  }
  // From here on offsets have no gaps.
  next_offset = std::max(next_offset, prefix_offset());
  const auto visit_next = [&](const ChunkRef& chunk) {
    return visit_lost_below(chunk.first_index, chunk.base_offset) && visit_chunk(chunk);
  };
  const std::vector<ChunkRef> patched = patched_chunks();
  auto patch = patched.begin();
  for (const auto& segment : segments_.all()) {
    const std::vector<ChunkRef>& chunks = segment->chunks();
    auto chunk = std::ranges::upper_bound(chunks, first_index(), {}, &ChunkRef::next_index);
    for (; chunk != chunks.end(); ++chunk) {
      for (; patch != patched.end() && patch->first_index < chunk->first_index; ++patch)
        if (!visit_next(*patch)) return;
      if (!visit_next(*chunk)) return;
    }
  }
  if (!std::all_of(patch, patched.end(), visit_next)) return;
  if (!visit_lost_below(segments_.flushed().last.index + 1, segments_.flushed().next_offset))
    return;
  for (LogIndex i = segments_.flushed_index() + 1; i <= committed(); ++i) {
    const TailEntry& t = *tail_.at(i);
    if (!visit({.next_index = i + 1,
                .base_offset = t.meta.base_offset,
                .next_offset = t.meta.next_offset(),
                .size_bytes = t.batch_size(),
                .max_timestamp = t.meta.kind == EntryKind::kBatch ? t.meta.max_timestamp : -1,
                .other_bytes = kEnvelopeSize + t.size - t.batch_size()}))
      return;
  }
}

LogIndex Log::first_needed(Offset start) const {
  if (compacted() && start < prefix_offset()) {
    // Other replicas go by the answer too, and may hold these records as entries still.
    const std::span<const ChunkRef> chunks = compacted()->chunks();
    const auto after = std::ranges::upper_bound(chunks, start, {}, &ChunkRef::base_offset);
    return after == chunks.begin() ? first_stored() : std::prev(after)->first_index;
  }
  return std::min(std::max(find_index(start), first_index()), committed() + 1);
}

}  // namespace taffrail
