// What a start does about the end of a log's segments when frames of the log are lost. The
// state frame that named that end may be among them, and the entries' own frames may be gone too.
// A chunk holds committed entries only, so a whole one is right whether or not a frame names it.
#include <fmt/core.h>

#include <algorithm>

#include "storage/read_damaged.h"
#include "storage/recovery/recovery.h"

namespace taffrail {
namespace {

// Writes bytes `begin` to `end` of `from` to the same place in `to`, and syncs that.
Result<> copy_file_range_durably(Task& task, File& from, File& to, uint64_t begin, uint64_t end) {
  for (uint64_t at = begin; at < end; at += 1_MiB) {
    const Slice bytes = TRY(read_damaged(task, from, at, std::min<uint64_t>(1_MiB, end - at)));
    TRY(to.write_at(task, at, bytes.view()));
  }
  return to.sync(task);
}

// `state` with the whole chunks that continue it.
Result<LogState> with_whole_chunks(Task& task, Segment& segment, LogState state) {
  for (const ChunkRef& ref : segment.chunks()) {
    if (ref.position < state.last_segment_end) continue;
    if (ref.position != state.last_segment_end || ref.first_index != state.flushed.index + 1 ||
        ref.base_offset != state.flushed_offset)
      break;
    const Result<ByteCount> whole = segment.check_chunk(task, ref.first_index);
    if (!whole && whole.error().code == Errc::kCancelled) return std::unexpected(whole.error());
    if (!whole) break;
    state.flushed = TRY(segment.read_directory(task, ref.first_index))->envelopes.back().meta.id();
    state.flushed_offset = ref.next_offset;
    state.last_segment_end = ref.end();
  }
  return state;
}

}  // namespace

// Moves `state` past the whole chunks of its last segment and of those that continue it. Returns
// whether it has moved.
Result<bool> Recovery::salvage_chunks(Task& task, const Log& log, LogState& state) {
  const EntryId named = state.flushed;
  bool goes_on = true;
  if (state.last_segment.value != 0)
    goes_on =
        state.last_segment_end != 0 && TRY(salvage_segment(task, log, state.last_segment, state));
  while (goes_on && state.last_segment <= state.flushed.index)
    goes_on = TRY(salvage_segment(task, log, state.flushed.index + 1, state));
  return state.flushed != named;
}

// Sets aside what Segment::open() will then cut. Returns whether `state` ends where the file does.
Result<bool> Recovery::salvage_segment(Task& task, const Log& log, LogIndex first,
                                       LogState& state) {
  std::vector<Damage> unnamed;  // Reported when the segment is opened, if it lies before the end.
  const Result<std::unique_ptr<Segment>> opened =
      Segment::open(task, runtime_.disk(), log.key(), log.directory(), first, 0, unnamed,
                    Segment::Kind::kLog, &store_.data_files());
  if (!opened && opened.error().code != Errc::kCorrupt && opened.error().code != Errc::kNotFound)
    return std::unexpected(opened.error());
  if (!opened) return false;
  Segment& segment = **opened;
  const bool is_named = first == state.last_segment;
  const uint64_t named_end = is_named ? state.last_segment_end : 0;
  LogState longer = state;
  longer.last_segment = first;
  longer.last_segment_end = std::max<uint64_t>(named_end, kSegmentHeaderSize);
  longer = TRY(with_whole_chunks(task, segment, std::move(longer)));
  if (longer.flushed != state.flushed) {
    // After a failed sync the page cache shows bytes that the disk does not have.
    File& file = *segment.file();
    const Result<> synced =
        copy_file_range_durably(task, file, file, named_end, longer.last_segment_end);
    if (!synced && synced.error().code != Errc::kNoSpace) return std::unexpected(synced.error());
    // The process that wrote these chunks may have removed the index of others, without a sync.
    TRY(runtime_.disk().sync_directory(task, log.directory()));
    if (synced) state = std::move(longer);
  }
  if (state.last_segment != first) return false;
  if (segment.end() > state.last_segment_end)
    TRY(set_end_aside(task, segment, log.key(), state.last_segment_end));
  return segment.end() == state.last_segment_end;
}

// The copy has the segment's header and a hole before `from`, since chunks name their positions.
Result<> Recovery::set_end_aside(Task& task, const Segment& segment, const PartitionKey& key,
                                 uint64_t from) {
  Disk& disk = runtime_.disk();
  const std::string directory = options_.directory + "/damaged";
  const std::string kept = fmt::format("{}/{}.from-{}.{}", directory, key.text(), from,
                                       Segment::file_name(segment.first()));
  const Result<> copied = [&]() -> Result<> {
    const auto copy = TRY(disk.open(task, kept, OpenMode::kOpenOrCreate));
    TRY(copy_file_range_durably(task, *segment.file(), *copy, 0, kSegmentHeaderSize));
    return copy_file_range_durably(task, *segment.file(), *copy, from, segment.end());
  }();
  if (!copied && copied.error().code != Errc::kNoSpace) return copied;
  if (!copied) {
    runtime_.log().warn("storage",
                        "{} is truncated at byte {}; the removed bytes are not kept, because the "
                        "disk has no space for a copy",
                        segment.path(), from);
    (void)disk.remove(task, kept);
    return {};
  }
  TRY(keep_data_of(task, kept, key));
  report_.set_aside.push_back(kept);
  return disk.sync_directory(task, directory);
}

}  // namespace taffrail
