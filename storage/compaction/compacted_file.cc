#include "storage/compaction/compacted_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/checkpointer.h"
#include "storage/log/parts.h"

namespace taffrail {

CompactedFile::CompactedFile(CompactionState state, std::shared_ptr<Segment> segment)
    : state_(state), segment_(std::move(segment)) {
  for (size_t i = 0; i <= chunks().size() && !damaged_; ++i)
    damaged_ = !check_nothing_lost_before(i);
}

std::span<const ChunkRef> CompactedFile::chunks(Offset start) const {
  if (!segment_) return {};
  const std::vector<ChunkRef>& all = segment_->chunks();
  return {std::ranges::upper_bound(all, start, {}, &ChunkRef::next_offset), all.end()};
}

ByteCount CompactedFile::size_bytes(Offset start) const {
  ByteCount size = segment_ ? segment_->payload_bytes() : 0;
  for (const ChunkRef& chunk : chunks()) {
    if (chunk.next_offset > start) break;
    size -= chunk.data_bytes;
  }
  return size;
}

// Gaps in indexes are normal here, so a lost chunk shows only as bytes that no chunk accounts for.
Result<> CompactedFile::check_nothing_lost_before(size_t chunk) const {
  if (!segment_)
    return fail(Errc::kCorrupt,
                fmt::format("compacted file {} is missing or damaged", state_.number));
  const std::span<const ChunkRef> all = chunks();
  const uint64_t from = chunk == 0 ? kSegmentHeaderSize : all[chunk - 1].end();
  const uint64_t to = chunk == all.size() ? state_.file_bytes : all[chunk].position;
  if (from == to) return {};
  return fail(Errc::kCorrupt,
              fmt::format("{}: bytes {} to {} are damaged", segment_->path(), from, to));
}

Result<> CompactedFile::recording_damage(Result<> read) {
  const bool bad = !read && read.error().code == Errc::kCorrupt;
  if (bad && !std::exchange(damaged_, true) && on_damage_) on_damage_();
  return read;
}

Result<> CompactedFile::read_run(Task& task, const ChunkDirectory& chunk, size_t from, size_t to,
                                 std::vector<Entry>& out) {
  while (from < to) {
    std::vector<Entry> entries = TRY(segment_->read_payloads(task, chunk, from, to));
    from += entries.size();
    std::ranges::move(entries, std::back_inserter(out));
  }
  return {};
}

Result<std::vector<Entry>> CompactedFile::read_entries(Task& task, LogIndex from) {
  std::vector<Entry> out;
  const auto read = [&]() -> Result<> {
    const std::span<const ChunkRef> all = chunks();
    const auto at = std::ranges::upper_bound(all, from, {}, &ChunkRef::next_index);
    TRY(check_nothing_lost_before(static_cast<size_t>(at - all.begin())));
    if (at == all.end()) return {};
    const auto chunk = TRY(segment_->read_directory(task, at->first_index));
    return read_run(task, *chunk, 0, chunk->envelopes.size(), out);
  };
  TRY(recording_damage(read()));
  std::erase_if(out, [from](const Entry& entry) { return entry.meta.index < from; });
  return out;
}

Result<> CompactedFile::collect(Task& task, const Wanted& wanted, ByteCount max,
                                std::vector<Entry>& out) {
  const std::span<const ChunkRef> all = chunks();
  ByteCount bytes = 0;
  const auto is_wanted = [&](const Envelope& e) {
    return e.meta.kind == EntryKind::kBatch && e.meta.next_offset() > wanted.from &&
           e.meta.max_timestamp >= wanted.least_ms;
  };
  const auto fits = [&](const Envelope& e) {
    return e.meta.next_offset() <= wanted.end && (bytes == 0 || bytes + e.size <= max);
  };
  for (size_t i = all.size() - chunks(wanted.from).size(); i < all.size(); ++i) {
    if (all[i].base_offset > wanted.from) TRY(check_nothing_lost_before(i));
    if (all[i].max_timestamp < wanted.least_ms) continue;
    const auto chunk = TRY(segment_->read_directory(task, all[i].first_index));
    const std::vector<Envelope>& envelopes = chunk->envelopes;
    for (size_t at = 0; at < envelopes.size(); ++at) {
      // A run of batches that are all wanted is one read.
      const size_t begin = at;
      while (at < envelopes.size() && is_wanted(envelopes[at]) && fits(envelopes[at]))
        bytes += envelopes[at++].size;
      TRY(read_run(task, *chunk, begin, at, out));
      if (at < envelopes.size() && is_wanted(envelopes[at])) return {};
    }
  }
  return check_nothing_lost_before(all.size());
}

Result<std::vector<Entry>> CompactedFile::read_batches(Task& task, const Wanted& wanted,
                                                       ByteCount max) {
  std::vector<Entry> out;
  const Result<> read = recording_damage(collect(task, wanted, max, out));
  if (!read && (out.empty() || read.error().code != Errc::kCorrupt))
    return std::unexpected(read.error());
  return out;
}

Result<> CompactedFile::check_chunk(Task& task, const ChunkRef& chunk) {
  const Result<ByteCount> checked = segment_->check_chunk(task, chunk.first_index);
  return checked ? Result<>() : recording_damage(std::unexpected(checked.error()));
}

// --- Writing. ---

CompactedWriter::CompactedWriter(Log& log)
    : log_(log), segments_(log.store().parts_of(log).segments) {}

Result<> CompactedWriter::open(Task& task, ByteCount expected_bytes) {
  CHECK(!segment_, "a writer makes one file");
  Disk& disk = log_.store().runtime().disk();
  const ByteCount free = TRY(disk.space(task)).free;
  allowed_bytes_ = free / 4 * 3;
  if (expected_bytes > allowed_bytes_) {
    log_.store().report_missing_bytes((expected_bytes - allowed_bytes_) / 3 * 4 + 4);
    return fail(Errc::kNoSpace, fmt::format("a compacted file needs {} bytes, and {} are free",
                                            expected_bytes, free));
  }
  segment_ = TRY(segments_.create_compacted_file(task));
  return {};
}

bool CompactedWriter::ends_chunk(const Entry& next) const {
  if (chunk_.empty()) return false;
  // A chunk's header counts the indexes that it spans in 32 bits.
  const bool too_wide = next.meta.index - chunk_.front().meta.index >= INT32_MAX;
  // Retention lets go of whole chunks: old records must not wait for much newer ones.
  const bool too_long = next.meta.kind == EntryKind::kBatch && chunk_began_ms_ >= 0 &&
                        next.meta.max_timestamp > chunk_began_ms_ &&
                        next.meta.max_timestamp - chunk_began_ms_ > segments_.chunk_span_ms();
  return too_wide || too_long || chunk_.size() >= kChunkEntriesMax ||
         chunk_bytes_ + next.payload.size() > log_.store().options().chunk_bytes;
}

Result<> CompactedWriter::add(Task& task, Entry entry) {
  CHECK(segment_ && !finished_, "a compacted file is written between open() and finish()");
  if (ends_chunk(entry)) TRY(write_chunk(task));
  if (chunk_began_ms_ < 0 && entry.meta.kind == EntryKind::kBatch)
    chunk_began_ms_ = entry.meta.max_timestamp;
  // One small survivor would keep the whole buffer alive that it was read in.
  if (entry.payload.pinned_size() > 4 * entry.payload.size())
    entry.payload = Slice(entry.payload.view());
  chunk_bytes_ += entry.payload.size();
  chunk_.push_back(std::move(entry));
  return {};
}

Result<> CompactedWriter::write_chunk(Task& task) {
  // One large sync at the end would hold up the syncs of the write-ahead log.
  constexpr ByteCount kUnsyncedMax = 1_MiB;
  if (segment_->end() + chunk_bytes_ > allowed_bytes_) {
    log_.store().report_missing_bytes(segment_->end() + chunk_bytes_);
    return fail(Errc::kNoSpace, fmt::format("{} needs more than {} bytes, and a compacted file may "
                                            "use only three quarters of the free space",
                                            segment_->path(), allowed_bytes_));
  }
  std::vector<uint32_t> crcs;
  crcs.reserve(chunk_.size());
  for (const Entry& entry : chunk_) crcs.push_back(crc32c(entry.payload.view()));
  TRY(segment_->append(task, chunk_, crcs));
  chunk_.clear();
  chunk_bytes_ = 0;
  chunk_began_ms_ = -1;
  return segment_->end() - segment_->synced_end() >= kUnsyncedMax ? sync(task) : Result<>();
}

Result<> CompactedWriter::sync(Task& task) {
  const Result<> synced = segment_->sync(task);
  if (!synced && synced.error().code == Errc::kIo) log_.store().wal().fail_for_good(synced.error());
  return synced;
}

Result<std::shared_ptr<CompactedFile>> CompactedWriter::finish(Task& task, CompactionState state) {
  if (!chunk_.empty()) TRY(write_chunk(task));
  TRY(sync(task));
  TRY(segment_->note_index(task));
  state.number = segment_->first().value;
  state.file_bytes = segment_->end();
  finished_ = std::make_shared<CompactedFile>(state, segment_);
  return finished_;
}

void CompactedWriter::close(Task& task) {
  const bool installed = finished_ && finished_->installed();
  finished_.reset();
  std::shared_ptr<Segment> segment = std::move(segment_);
  if (!segment || installed) return;
  // The next start removes a file that cannot be removed now.
  if (!log_.store().checkpointer().remove(task, std::move(segment))) return;
  // Its space is free once its name is gone for good.
  const Result<> synced = log_.store().runtime().disk().sync_directory(task, log_.directory());
  if (!synced && synced.error().code == Errc::kIo) log_.store().wal().fail_for_good(synced.error());
}

}  // namespace taffrail
