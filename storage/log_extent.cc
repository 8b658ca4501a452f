// How much a log holds, of which age, and where it could begin.
#include <algorithm>

#include "base/plant.h"
#include "storage/compacted_file.h"
#include "storage/log.h"
#include "storage/store.h"

namespace taffrail {

int64_t Log::max_timestamp() const {
  int64_t newest = tail_max_timestamp_;
  for (const auto& segment : segments_) newest = std::max(newest, segment->max_timestamp());
  if (compacted_)
    for (const ChunkRef& chunk : compacted_->chunks())
      newest = std::max(newest, chunk.max_timestamp);
  return newest;
}

ByteCount Log::size_bytes() const {
  ByteCount size = unflushed_batch_bytes_;
  if (compacted_) size += compacted_->size_bytes(start_offset_);
  for (const auto& segment : segments_) {
    if (segment->next() <= first_index()) continue;
    size += segment->batch_bytes();
    // The file that holds the log start also holds earlier data. Retention must not count it, or it
    // would delete that much live data.
    if (segment->first() >= first_index()) continue;
    if (PLANT("S99 bytes below the log start count towards its size"))
      continue;  // The size is that of whole files.
    for (const ChunkRef& chunk : segment->chunks()) {
      if (chunk.next_index > first_index()) break;
      size -= chunk.data_bytes;
    }
  }
  return size;
}

ByteCount Log::payload_bytes() const {
  ByteCount others = uncommitted_bytes_ + committed_unflushed_bytes_ - unflushed_batch_bytes_;
  for (const auto& segment : segments_)
    if (segment->next() > first_index())
      others += segment->payload_bytes() - segment->batch_bytes();
  return size_bytes() + others;
}

std::vector<SegmentInfo> Log::segments() const {
  std::vector<SegmentInfo> infos;
  infos.reserve(segments_.size());
  for (const auto& s : segments_)
    infos.push_back({.first_index = s->first(),
                     .next_index = s->next(),
                     .base_offset = s->base(),
                     .next_offset = s->next_offset(),
                     .size_bytes = s->payload_bytes(),
                     .max_timestamp = s->max_timestamp()});
  return infos;
}

void Log::for_pieces(const std::function<bool(const LogPiece&)>& visit) const {
  const auto visit_chunk = [&](const ChunkRef& chunk) {
    return visit({.next_index = chunk.next_index,
                  .base_offset = chunk.base_offset,
                  .next_offset = chunk.next_offset,
                  .size_bytes = chunk.data_bytes,
                  .max_timestamp = chunk.max_timestamp,
                  .other_bytes = chunk.header_bytes});
  };
  if (compacted_ && !std::ranges::all_of(compacted_->chunks(start_offset_), visit_chunk)) return;
  for (const auto& segment : segments_) {
    const std::vector<ChunkRef>& chunks = segment->chunks();
    auto chunk = std::partition_point(chunks.begin(), chunks.end(), [this](const ChunkRef& c) {
      return c.next_index <= first_index();
    });
    if (!std::all_of(chunk, chunks.end(), visit_chunk)) return;
  }
  for (LogIndex i = std::max(flushed_.last, prefix_).index + 1; i <= committed_; ++i) {
    const Tail& t = *tail_at(i);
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
  if (compacted_ && start < prefix_offset_) {
    // Other replicas go by the answer too, and may hold these records as entries still.
    const std::span<const ChunkRef> chunks = compacted_->chunks();
    const auto after = std::ranges::upper_bound(chunks, start, {}, &ChunkRef::base_offset);
    return after == chunks.begin() ? first_stored() : std::prev(after)->first_index;
  }
  return std::min(std::max(find_index(start), first_index()), committed_ + 1);
}

void Log::limit_segments(ByteCount size_bytes, int64_t span_ms) {
  segment_bytes_ = std::min(size_bytes, store_.options().segment_bytes);
  segment_span_ms_ = span_ms;
}

}  // namespace taffrail
