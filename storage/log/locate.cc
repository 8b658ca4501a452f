// Finds batches that a connection can send straight from their files. Nobody sees those bytes, so
// their chunks are verified shortly before.
#include <algorithm>

#include "base/check.h"
#include "runtime/at_once.h"
#include "storage/log/parts.h"

namespace taffrail {

LocatedBatches Log::locate_batches(Task& task, Offset from, Offset end, ByteCount max) {
  const ByteCount least = store_.options().send_bytes_min;
  if (least == 0 || max < least || from < std::max(start_offset(), prefix_offset()) ||
      from >= segments_.flushed().next_offset)
    return {};
  const LogIndex index = std::max(find_index(from), first_index());
  if (const TailEntry* t = tail_.at(index); t != nullptr && t->in_memory) return {};
  const std::shared_ptr<Segment> segment = segments_.segment_of(index);
  if (!segment || !segment->holes().empty() || segments_.patch_of(index)) return {};
  const uint64_t cuts = outline_.cuts();
  Result<LocatedBatches> found = locate_in(task, *segment, from, end, max);
  // Batches that died during a wait may be freed already. From here on the ranges hold their files.
  if (!found || outline_.cuts() != cuts || index < first_index()) return {};

  return *std::move(found);
}

Result<LocatedBatches> Log::locate_in(Task& task, Segment& segment, Offset from, Offset end,
                                      ByteCount max) {
  const std::vector<ChunkRef>& chunks = segment.chunks();
  const auto first = static_cast<size_t>(
      std::ranges::upper_bound(chunks, from, {}, &ChunkRef::next_offset) - chunks.begin());
  LocatedBatches found;
  ByteCount bytes = 0;
  bool complete = false;
  size_t used = first;  // Behind the last chunk that gave a batch.
  bool more = first < chunks.size() && chunks[first].base_offset <= from;
  for (size_t i = first; more && i < chunks.size(); ++i) {
    if (!chunks[i].has_batches()) continue;
    const auto chunk = TRY(segment.read_directory(task, chunks[i].first_index));
    for (const Envelope& e : chunk->envelopes) {
      if (e.meta.kind != EntryKind::kBatch || e.meta.next_offset() <= from) continue;
      complete = e.meta.next_offset() > end || bytes + e.size > max;
      // I-S15: a start cuts the chunks that no state vouches for, and writes others there.
      more = !complete && (e.data_file != 0 || e.meta.index <= frames_.stated().index);
      if (!more) break;
      std::shared_ptr<File> file = segment.file();
      if (e.data_file != 0) file = TRY(store_.data_files().lend(task, e.data_file));
      FileRange* last = found.ranges.empty() ? nullptr : &found.ranges.back();
      if (last != nullptr && last->file == file && last->position + last->size == e.position)
        last->size += e.size;
      else
        found.ranges.push_back({std::move(file), e.position, e.size});
      bytes += e.size;
      found.next_offset = e.meta.next_offset();
      used = i + 1;
    }
  }
  CHECK(bytes <= max, "located batches stay within what was asked for");
  // A read goes on behind the segment, so it makes the better answer of a short rest.
  const bool short_rest = !complete && found.next_offset < end && bytes < 256_KiB;
  if (short_rest || bytes < store_.options().send_bytes_min * found.ranges.size())
    return LocatedBatches{};
  TRY(verify_chunks(task, segment, first, used));
  return found;
}

// Several at once: a partition's runs lie apart, and the kernel does not read ahead for them.
Result<> Log::verify_chunks(Task& task, Segment& segment, size_t from, size_t to) {
  constexpr size_t kAtOnce = 4;
  Runtime& runtime = store_.runtime();
  std::vector<size_t> unverified;
  for (size_t i = from; i < to; ++i)
    if (segment.chunks()[i].has_batches() && segment.trusted_until(i) <= runtime.now())
      unverified.push_back(i);
  return for_each_at_once(task, runtime, "storage/verify", std::span(unverified), kAtOnce,
                          [&](Task& one, size_t i) -> Result<> {
                            TRY(segment.check_chunk(one, segment.chunks()[i].first_index));
                            segment.trusted_until(i) =
                                runtime.now() + store_.options().verified_for;
                            one.scheduler().yield(one);
                            return {};
                          });
}

}  // namespace taffrail
