#include "storage/segment/segment.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/text/numbers.h"
#include "record/batch.h"
#include "storage/read_damaged.h"
#include "storage/segment/data_files.h"

namespace taffrail {

namespace {

constexpr uint32_t kChunkMagicBytes = 0x5446434b;
constexpr size_t kSearchWindow = 1u << 20;
constexpr ByteCount kSalvagedHeaderMax = 4_MiB;
constexpr std::string_view kSalvagedChunk =
    "a chunk's header is damaged, but its intact entries can be read";

std::string_view ending_of(Segment::Kind kind) {
  if (kind == Segment::Kind::kLog) return ".log";
  return kind == Segment::Kind::kPatch ? ".patch" : ".compacted";
}

Result<> remove_index(Task& task, Disk& disk, const std::string& path) {
  const Result<> gone = disk.remove(task, path);
  return gone || gone.error().code == Errc::kNotFound ? Result<>() : gone;
}

}  // namespace

Segment::Segment(Disk& disk, PartitionKey key, std::string directory, LogIndex first, Kind kind)
    : disk_(disk),
      key_(key),
      directory_(std::move(directory)),
      path_(directory_ + "/" + file_name(first, kind)),
      kind_(kind),
      first_(first),
      next_(kind == Kind::kCompacted ? LogIndex{} : first) {}

Segment::~Segment() = default;

std::string Segment::file_name(LogIndex first, Kind kind) {
  return fmt::format("{:020}{}", first.value, ending_of(kind));
}

std::optional<LogIndex> Segment::parse_file_name(std::string_view name, Kind kind) {
  if (name.size() < 24 || name.substr(20) != ending_of(kind)) return std::nullopt;
  const int64_t value = parse_number(name.substr(0, 20)).value_or(-1);
  if (value < 0) return std::nullopt;
  return LogIndex(value);
}

Result<std::unique_ptr<Segment>> Segment::create(Task& task, Disk& disk, const PartitionKey& key,
                                                 std::string_view directory, LogIndex first,
                                                 Offset base, Kind kind, DataFiles* data,
                                                 uint16_t seal) {
  auto segment =
      std::unique_ptr<Segment>(new Segment(disk, key, std::string(directory), first, kind));
  segment->base_ = segment->next_offset_ = base;
  segment->data_ = data;
  segment->seal_ = seal;
  // A file of that name is what a crash, or a full disk, left of an earlier attempt: nothing refers
  // to it. Its index could pass for this one's. A new segment is not relied on before its directory
  // is synced.
  TRY(remove_index(task, disk, segment->index_path()));
  segment->file_ = TRY(disk.open(task, segment->path_, OpenMode::kOpenOrCreate));
  segment->file_->cache_writes();
  TRY(segment->file_->truncate(task, 0));
  const std::string header = encode_segment_header(key, first, base, data != nullptr, seal);
  if (const Result<> written = segment->file_->write_at(task, 0, as_bytes(header)); !written) {
    // Remove the failed file. If the log start moves, the log continues in a segment of another
    // name, and a restart would rely on this one too.
    segment->file_.reset();
    (void)disk.remove(task, segment->path_);
    return std::unexpected(written.error());
  }
  segment->end_ = kSegmentHeaderSize;
  return segment;
}

Result<std::unique_ptr<Segment>> Segment::open(Task& task, Disk& disk, const PartitionKey& key,
                                               std::string_view directory, LogIndex first,
                                               uint64_t end, std::vector<Damage>& damage, Kind kind,
                                               DataFiles* data) {
  auto segment =
      std::unique_ptr<Segment>(new Segment(disk, key, std::string(directory), first, kind));
  segment->file_ = TRY(disk.open(task, segment->path_, OpenMode::kWrite));
  segment->file_->cache_writes();
  const Slice head = TRY(read_damaged(task, *segment->file_, 0, kSegmentHeaderSize));
  if (correct_header(head.mutable_view()))
    damage.push_back({.file = segment->path_,
                      .log = key,
                      .what = "the segment's header has a flipped bit, which is corrected"});
  const SegmentHeader header = TRY(parse_segment_header(head.view(), segment->path_));
  if (header.key != key || header.first != first)
    return fail(Errc::kCorrupt, fmt::format("{} is a segment of {} from index {}", segment->path_,
                                            header.key.text(), header.first.value));
  segment->base_ = segment->next_offset_ = header.base;
  // An earlier start may have removed an index or a later segment, and been killed before it synced
  // the directory. A power cut would bring that file back beside the chunks that are written now.
  segment->name_synced_ = end == 0;
  segment->seal_ = header.seal;
  segment->old_ = header.is_old();
  if (header.takes_places()) segment->data_ = data;

  const uint64_t size = TRY(segment->file_->size(task));
  if (end != 0 && size > end) {
    // Chunks that no checkpoint vouches for: their entries are still in the write-ahead log, and
    // what the page cache shows of them may not be on the disk.
    TRY(segment->file_->truncate(task, end));
    TRY(segment->make_end_durable(task));
  }
  const uint64_t wanted = end == 0 ? size : end;
  segment->end_ = kSegmentHeaderSize;
  // Remove a stale index: new chunks after `end` could reach the same length and make it look
  // valid.
  if (!TRY(segment->load_index(task, wanted)) && end != 0)
    TRY(remove_index(task, disk, segment->index_path()));
  if (segment->end_ < wanted) TRY(segment->scan(task, wanted, damage));
  segment->end_ = segment->synced_end_ = wanted;
  return segment;
}

Result<> Segment::append(Task& task, std::span<const Entry> entries, std::span<const uint32_t> crcs,
                         ByteView note, std::span<const DataPlace> places) {
  const ChunkContent chunk{entries, crcs, places};
  return append(task, std::span(&chunk, 1), note);
}

Result<> Segment::append(Task& task, std::span<const ChunkContent> chunks, ByteView note) {
  std::vector<EncodedChunk> encoded;
  encoded.reserve(chunks.size());  // `parts` points into it.
  std::vector<ByteView> parts;
  parts.reserve(chunks.size() + chunks.front().entries.size());
  uint64_t end = end_;
  LogIndex next = next_;
  for (const ChunkContent& content : chunks) {
    CHECK(!content.entries.empty() && content.entries.front().meta.index >= next,
          "chunks are found by their first entry");
    const EncodedChunk& chunk = encoded.emplace_back(
        encode_chunk(key_, end, content.entries, content.crcs,
                     &content == &chunks.back() ? note : ByteView(), content.places, seal_));
    CHECK(takes_places() || chunk.ref.placed_bytes == 0,
          "no chunk is of a later format than its file");
    parts.push_back(as_bytes(chunk.header));
    for (const Slice& batch : chunk.data)
      if (!batch.empty()) parts.push_back(batch.view());
    end = chunk.ref.end();
    next = chunk.ref.next_index;
  }
  const Result<> written = file_->write_at(task, end_, parts);
  if (!written) {
    // The next chunk may be another one, in another segment: nothing stays behind this one's end.
    (void)file_->truncate(task, end_);
    cut_ = true;
    return written;
  }
  end_ = end;
  for (const EncodedChunk& chunk : encoded)
    note_chunk(chunk.ref,
               TRY(parse_chunk(key_, chunk.ref.position, Slice(as_bytes(chunk.header)))));
  return {};
}

void Segment::note_chunk(const ChunkRef& ref, const ChunkDirectory& chunk) {
  chunks_.push_back(ref);
  next_ = ref.next_index;
  next_offset_ = ref.next_offset;
  max_timestamp_ = std::max(max_timestamp_, ref.max_timestamp);
  batch_bytes_ += ref.data_bytes;
  for (const Envelope& e : chunk.envelopes) {
    payload_bytes_ += e.size;
    if (e.data_file != 0) note_place({e.data_file, static_cast<uint32_t>(e.position), e.size});
    if (terms_.empty() || terms_.back().term != e.meta.term)
      terms_.push_back({e.meta.index, e.meta.term, e.meta.base_offset});
    if (e.meta.kind != EntryKind::kConfig) continue;
    const Slice payload(chunk.header.sub(e.position - chunk.position, e.size).view());
    if (!chunk.salvaged || crc32c(payload) == e.crc) configs_.push_back({e.meta, payload});
  }
}

void Segment::note_place(const DataPlace& place) {
  const auto after = std::ranges::upper_bound(places_, place);
  if (after != places_.begin() && after[-1].file == place.file && after[-1].end() == place.position)
    after[-1].size += place.size;
  else
    places_.insert(after, place);
}

Result<> Segment::make_end_durable(Task& task) {
  const Result<> synced = file_->sync(task);
  return synced || synced.error().code == Errc::kNoSpace ? Result<>() : synced;
}

Result<> Segment::sync(Task& task) {
  const uint64_t end = end_;
  TRY(file_->sync(task));
  cut_ = false;
  if (!name_synced_) TRY(disk_.sync_directory(task, directory_));
  name_synced_ = true;
  synced_end_ = end;
  return {};
}

// --- Scanning: without an index, chunk by chunk. ---

namespace {

// `end` is at most the file's.
Result<ChunkDirectory> read_chunk_at(Task& task, File& file, const PartitionKey& key,
                                     uint64_t position, uint64_t end) {
  // One read is enough for most headers.
  constexpr uint64_t kLook = 4096;
  const Slice look = TRY(read_damaged(task, file, position, std::min(kLook, end - position)));
  const uint32_t size = TRY(chunk_header_bytes(key, position, look.view()));
  // Allocation follows what is there, not what a header claims.
  if (size > end - position) return fail(Errc::kCorrupt, "the file ends inside a chunk's header");
  const Slice whole = size <= look.size() ? Slice(look.view().first(size))
                                          : TRY(read_damaged(task, file, position, size));
  return parse_chunk(key, position, whole);
}

// The size of the batch that `bytes` seem to begin with, or 0.
uint64_t apparent_batch_size(ByteView bytes) {
  constexpr ByteCount kSizeMax = 128_MiB;
  if (bytes[BatchLayout::kMagic] != 2 || bytes[BatchLayout::kAttributes] != 0) return 0;
  const auto u32_at = [&](size_t at) { return ByteReader(bytes.subspan(at)).u32(); };
  const uint64_t size = BatchLayout::kLogOverhead + u32_at(BatchLayout::kLength);
  const bool fits = size >= BatchLayout::kHeaderSize && size <= kSizeMax &&
                    u32_at(BatchLayout::kBaseOffset) <= UINT16_MAX &&
                    u32_at(BatchLayout::kRecordCount) <= u32_at(BatchLayout::kLastOffsetDelta) + 1;
  return fits ? size : 0;
}

// A bad chunk's length cannot be trusted, so search for the next chunk. A client's record may
// imitate one, and therefore the search skips every intact batch. An imitation elsewhere has only
// one guess at the seal, because a wrong one ends the search.
Result<uint64_t> find_chunk(Task& task, File& file, const PartitionKey& key, uint16_t seal,
                            LogIndex least, uint64_t from, uint64_t end) {
  ByteCount wasted = 0;
  Slice window;
  for (uint64_t at = from; at + kChunkHeaderSize <= end && wasted < 1_GiB;) {
    if (window.size() < kChunkHeaderSize)
      window = TRY(read_damaged(task, file, at, std::min<uint64_t>(kSearchWindow, end - at)));
    if (window.size() < kChunkHeaderSize) break;
    if (ByteReader(window.view()).u32() == kChunkMagicBytes) {
      const Result<ChunkDirectory> chunk = read_chunk_at(task, file, key, at, end);
      if (chunk && chunk->end <= end && chunk->first_index >= least) {
        if (seal == 0 || chunk->seal == seal) return at;
        if (chunk->seal != 0) break;
      }
      if (!chunk && chunk.error().code != Errc::kCorrupt) return std::unexpected(chunk.error());
    }
    uint64_t step = 1;
    if (const uint64_t size = apparent_batch_size(window.view()); size != 0 && size <= end - at) {
      const Slice bytes = size <= window.size() ? window : TRY(read_damaged(task, file, at, size));
      const Result<BatchView> batch = BatchView::parse(bytes.view());
      if (batch && batch->check_crc())
        step = size;
      else
        wasted += size;
    }
    at += step;
    window = step < window.size() ? window.sub(step, window.size() - step) : Slice();
  }
  return end;
}

}  // namespace

Result<SegmentScan> scan_segment(Task& task, File& file, const PartitionKey& key, uint16_t seal,
                                 uint64_t end, uint64_t from) {
  SegmentScan scan;
  LogIndex least;
  end = std::min(end, TRY(file.size(task)));
  for (uint64_t at = from; at < end;) {
    Result<ChunkDirectory> chunk = read_chunk_at(task, file, key, at, end);
    if (!chunk && chunk.error().code != Errc::kCorrupt) return std::unexpected(chunk.error());
    if (!chunk) {
      const Slice bytes = TRY(read_damaged(task, file, at, std::min(kSalvagedHeaderMax, end - at)));
      if (auto salvaged = salvage_chunk(key, at, bytes.view())) chunk = *std::move(salvaged);
    }
    if (chunk && chunk->end > end) chunk = fail(Errc::kCorrupt, "the file ends inside a chunk");
    if (chunk && chunk->first_index < least)
      chunk = fail(Errc::kCorrupt, "a chunk repeats earlier entries");
    if (chunk) {
      if (chunk->salvaged)
        scan.damage.push_back({.file = {},
                               .position = at,
                               .size_bytes = chunk->header.size(),
                               .log = key,
                               .what = std::string(kSalvagedChunk)});
      at = chunk->end;
      least = chunk->next_index;
      seal = chunk->seal;  // An earlier version may have continued this file without one.
      scan.chunks.push_back(*std::move(chunk));
      continue;
    }
    const uint64_t next = TRY(find_chunk(task, file, key, seal, least, at + 1, end));
    scan.damage.push_back({.file = {},
                           .position = at,
                           .size_bytes = next - at,
                           .log = key,
                           .what = chunk.error().message});
    at = next;
  }
  return scan;
}

Result<> Segment::scan(Task& task, uint64_t end, std::vector<Damage>& damage) {
  Result<SegmentScan> scanned = scan_segment(task, *file_, key_, seal_, end, end_);
  if (!scanned) return fail(scanned.error(), path_);
  for (const ChunkDirectory& chunk : scanned->chunks) {
    if (chunk.first_index < next_) continue;
    if (chunk.first_index > next_ && kind_ != Kind::kCompacted)
      holes_.emplace_back(next_, chunk.first_index);
    ChunkRef ref{.first_index = chunk.first_index,
                 .next_index = chunk.next_index,
                 .base_offset = chunk.base_offset,
                 .next_offset = chunk.next_offset,
                 .position = chunk.position,
                 .header_bytes = static_cast<uint32_t>(chunk.header.size()),
                 .data_bytes = static_cast<uint32_t>(chunk.end - chunk.data_position),
                 .max_timestamp = -1};
    for (const Envelope& e : chunk.envelopes) {
      if (e.meta.kind == EntryKind::kBatch)
        ref.max_timestamp = std::max(ref.max_timestamp, e.meta.max_timestamp);
      if (e.data_file != 0) ref.placed_bytes += e.size;
    }
    ref.data_bytes += ref.placed_bytes;
    note_chunk(ref, chunk);
    if (chunk.salvaged && kind_ != Kind::kCompacted) add_hole_at(chunk.first_index);
  }
  for (Damage& d : scanned->damage) {
    d.file = path_;
    damage.push_back(std::move(d));
  }
  const uint64_t size = TRY(file_->size(task));
  if (size < end)
    damage.push_back({.file = path_,
                      .position = size,
                      .size_bytes = end - size,
                      .log = key_,
                      .what = "the file is shorter than it was at its last sync"});
  return {};
}

void Segment::add_hole_to(LogIndex next, Offset next_offset) {
  if (next <= next_) return;
  holes_.emplace_back(next_, next);
  next_ = next;
  next_offset_ = std::max(next_offset_, next_offset);
}

bool Segment::add_hole_at(LogIndex index) {
  const auto within = [index](const auto& hole) {
    return hole.first <= index && index < hole.second;
  };
  if (std::any_of(holes_.begin(), holes_.end(), within)) return false;
  const auto after =
      std::upper_bound(chunks_.begin(), chunks_.end(), index,
                       [](LogIndex i, const ChunkRef& ref) { return i < ref.first_index; });
  if (after == chunks_.begin() || index >= std::prev(after)->next_index) return false;
  holes_.emplace_back(std::prev(after)->first_index, std::prev(after)->next_index);
  std::sort(holes_.begin(), holes_.end());
  last_directory_.reset();
  trusted_until_.clear();
  return true;
}

Result<std::shared_ptr<const ChunkDirectory>> Segment::read_directory(Task& task, LogIndex index) {
  const auto after =
      std::upper_bound(chunks_.begin(), chunks_.end(), index,
                       [](LogIndex i, const ChunkRef& ref) { return i < ref.first_index; });
  if (after == chunks_.begin() || index >= std::prev(after)->next_index)
    return fail(Errc::kCorrupt,
                fmt::format("{}: cannot read entry {} of {}: it is damaged or missing", path_,
                            index.value, key_.text()));
  const ChunkRef ref = *std::prev(after);
  if (last_directory_ && last_directory_->position == ref.position) return last_directory_;
  const Slice header = TRY(read_damaged(task, *file_, ref.position, ref.header_bytes));
  Result<ChunkDirectory> chunk = parse_chunk(key_, ref.position, header);
  if (auto salvaged = chunk ? std::nullopt : salvage_chunk(key_, ref.position, header.view()))
    chunk = *std::move(salvaged);
  if (chunk && (chunk->first_index != ref.first_index || chunk->next_index != ref.next_index))
    chunk = fail(Errc::kCorrupt, "the chunk holds other entries than the index lists");
  if (!chunk) return fail(chunk.error(), fmt::format("{} at {}", path_, ref.position));
  last_directory_ = std::make_shared<const ChunkDirectory>(*std::move(chunk));
  return last_directory_;
}

Result<Slice> Segment::read_note(Task& task) {
  // A few small chunks may have gone without.
  constexpr size_t kLooks = 8;
  for (size_t i = 0; i < std::min(chunks_.size(), kLooks); ++i) {
    const auto chunk = read_directory(task, chunks_[chunks_.size() - 1 - i].first_index);
    if (!chunk && chunk.error().code != Errc::kCorrupt) return std::unexpected(chunk.error());
    if (chunk && !(*chunk)->note.empty()) return Slice((*chunk)->note.view());
  }
  return Slice();
}

// Reads the first batch of `from`, and those that lie right behind it.
Result<Slice> Segment::read_together(Task& task, std::span<const Envelope> from) {
  const Envelope& first = from.front();
  uint32_t size = 0;
  for (const Envelope& e : from) {
    if (e.meta.kind != EntryKind::kBatch) continue;
    if (e.data_file != first.data_file || e.position != first.position + size) break;
    size += e.size;
  }
  if (first.data_file == 0) return read_damaged(task, *file_, first.position, size);
  if (!takes_places()) return Slice();
  return data_->read(task, {first.data_file, static_cast<uint32_t>(first.position), size});
}

Result<std::vector<Entry>> Segment::read_payloads(Task& task, const ChunkDirectory& chunk,
                                                  size_t from, size_t to) {
  CHECK(from <= to && to <= chunk.envelopes.size(), "the entries are those of this chunk");
  std::vector<Entry> entries;
  entries.reserve(to - from);
  // Return the entries before a bad one. The next read reports it.
  const auto bad = [&](const Envelope& e, std::string_view what) -> Result<std::vector<Entry>> {
    if (!entries.empty()) return std::move(entries);
    const std::string path =
        e.data_file != 0 && takes_places() ? data_->path_of(e.data_file) : path_;
    return fail(Errc::kCorrupt,
                fmt::format("{} at {}: {} entry {}", path, e.position, what, e.meta.index.value));
  };
  Slice batches;
  size_t used = 0;
  for (size_t i = from; i < to; ++i) {
    const Envelope& e = chunk.envelopes[i];
    Slice payload;
    if (e.meta.kind != EntryKind::kBatch) {
      payload = chunk.header.sub(e.position - chunk.position, e.size);
    } else if (e.size > 0) {
      if (used == batches.size()) {
        batches = TRY(read_together(task, std::span(chunk.envelopes).subspan(i, to - i)));
        used = 0;
      }
      if (used + e.size > batches.size()) return bad(e, "the file ends inside");
      payload = batches.sub(used, e.size);
      used += e.size;
    }
    if (crc32c(payload.view()) != e.crc) return bad(e, "the checksum does not match for");
    entries.push_back({e.meta, std::move(payload)});
  }
  return entries;
}

Result<std::vector<Damage>> Segment::scrub(Task& task) {
  std::vector<Damage> damage;
  const std::vector<ChunkRef> chunks = chunks_;
  for (const ChunkRef& ref : chunks) {
    const Result<ByteCount> good = check_chunk(task, ref.first_index);
    if (good) continue;
    if (good.error().code == Errc::kCancelled) return std::unexpected(good.error());
    damage.push_back({.file = path_,
                      .position = ref.position,
                      .size_bytes = uint64_t{ref.header_bytes} + ref.data_bytes,
                      .log = key_,
                      .what = good.error().message});
  }
  return damage;
}

Result<ByteCount> Segment::check_chunk(Task& task, LogIndex first) {
  last_directory_.reset();  // From the disk, not from memory.
  const auto chunk = TRY(read_directory(task, first));
  last_directory_.reset();  // Else a scrub would leave one in memory for every segment.
  if (chunk->salvaged)
    return fail(Errc::kCorrupt,
                fmt::format("{} at {}: {}", path_, chunk->position, kSalvagedChunk));
  for (size_t at = 0; at < chunk->envelopes.size();)
    at += TRY(read_payloads(task, *chunk, at, chunk->envelopes.size())).size();
  ByteCount bytes = 0;
  for (const Envelope& envelope : chunk->envelopes) bytes += envelope.size;
  return bytes;
}

Result<> Segment::remove(Task& task) {
  const Result<> removed = disk_.remove(task, path_);
  if (!removed && removed.error().code != Errc::kNotFound) return removed;
  const Result<> index = disk_.remove(task, index_path());
  if (!index && index.error().code != Errc::kNotFound) return index;
  return {};
}

}  // namespace taffrail
