// The checksums by which replicas compare their entries. They are derived from the checksums of the
// payloads, which a log stores anyway.
#include <algorithm>

#include "base/crc32c.h"
#include "storage/log/parts.h"

namespace taffrail {
namespace {

// docs/internals/formats.md, the service "sums".
uint32_t sum_of_entry(const EntryMeta& meta, uint32_t payload_crc, ByteWriter& scratch) {
  const size_t begin = scratch.size();
  scratch.i64(meta.term.value);
  scratch.u8(static_cast<uint8_t>(meta.kind));
  scratch.i64(meta.base_offset.value);
  scratch.i32(meta.offset_count);
  scratch.i64(meta.max_timestamp);
  return crc32c(scratch.view().subspan(begin), payload_crc);
}

}  // namespace

Result<EntrySums> Log::read_sums(Task& task, LogIndex from, LogIndex end) {
  if (from < first_index()) return EntrySums{first_index()};
  end = std::min(end, committed() + 1);
  EntrySums out{from};
  ByteWriter scratch;
  LogIndex next = from;
  if (next < end && tail_.at(next) == nullptr) {
    for (const auto& [first, after] : holes())
      if (first <= from && from < after) return EntrySums{after};
    const std::shared_ptr<Segment> segment = segments_.segment_of(from);
    if (!segment) return EntrySums{from + 1};
    const uint64_t cuts = outline_.cuts();
    auto read = segment->read_directory(task, from);
    if (outline_.cuts() != cuts || from < first_index()) return out;
    if (!read && read.error().code == Errc::kCorrupt) {
      segments_.record_damage(*segment, from);
      return EntrySums{from + 1};
    }
    const auto chunk = TRY(std::move(read));
    for (const Envelope& envelope : chunk->envelopes) {
      if (envelope.meta.index != next || next == end) continue;
      out.sums.push_back(sum_of_entry(envelope.meta, envelope.crc, scratch));
      ++next;
    }
  }
  for (; next < end; ++next) {
    const TailEntry* entry = tail_.at(next);
    if (entry == nullptr) break;
    out.sums.push_back(sum_of_entry(entry->meta, entry->crc, scratch));
  }
  return out;
}

}  // namespace taffrail
