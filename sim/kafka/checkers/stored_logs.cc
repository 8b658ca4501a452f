#include "sim/kafka/checkers/stored_logs.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/crc32c.h"
#include "storage/read_damaged.h"
#include "storage/recovery/recovery.h"
#include "storage/segment/segment.h"

namespace taffrail::sim {
namespace {

// A page that cannot be read is returned as zeros.
std::vector<uint8_t> readable_bytes(const Inode& file, uint64_t from, uint64_t size) {
  std::vector<uint8_t> bytes(size);
  for (uint64_t done = 0; done < size;) {
    const uint64_t part = std::min(size - done, kPageBytes - (from + done) % kPageBytes);
    (void)file.read(from + done, MutableBytes(bytes).subspan(done, part));
    done += part;
  }
  return bytes;
}

std::string_view last_component(std::string_view path) { return path.substr(path.rfind('/') + 1); }

std::string shard_of_file(const std::string& path) { return path.substr(0, path.find('/')); }

// A damaged header is salvaged only where the previous chunk says that one begins.
std::vector<ChunkDirectory> chunks_in(const PartitionKey& key, ByteView bytes) {
  std::vector<ChunkDirectory> chunks;
  uint64_t expected = kSegmentHeaderSize;
  for (size_t at = expected; at < bytes.size();) {
    const ByteView rest = bytes.subspan(at);
    std::optional<ChunkDirectory> chunk;
    if (const auto size = chunk_header_bytes(key, at, rest); size && *size <= rest.size())
      if (auto parsed = parse_chunk(key, at, Slice(rest.first(*size)))) chunk = *std::move(parsed);
    if (!chunk && at == expected) chunk = salvage_chunk(key, at, rest);
    if (chunk) {
      at = expected = chunk->end;
      chunks.push_back(*std::move(chunk));
    } else {
      at = as_text(bytes).find("TFCK", at + 1);
    }
  }
  return chunks;
}

class StoredLogReader {
 public:
  explicit StoredLogReader(const DiskImage& disk) : disk_(disk) {}

  StoredLogs read() && {
    auto files = disk_.files();
    std::erase_if(files, [](const auto& file) { return file.first.contains("damaged/"); });
    for (const auto& [path, file] : files)
      if (const auto number = parse_wal_file_name(last_component(path)))
        read_wal(path, *number, readable_bytes(*file, 0, file->size()));
    for (const Frame& frame : frames_) take_frame(frame.frame, frame.payload, frame.place);
    for (const auto& [path, file] : files)
      if (const auto key = parse_log_directory(last_component(path.substr(0, path.rfind('/')))))
        read_file_of(*key, path, readable_bytes(*file, 0, file->size()));
    for (auto& [key, log] : logs_) drop_unproven(log);
    return std::move(logs_);
  }

 private:
  struct Frame {
    WalFrame frame;
    Slice payload;
    StoredLog::Place place;
  };

  // `named_in` is a file of the same shard.
  bool is_in_data_file(const std::string& named_in, const DataPlace& place, uint32_t crc) const {
    const Result<InodeRef> file =
        disk_.find(fmt::format("{}/data/{}", shard_of_file(named_in), data_file_name(place.file)));
    return file && crc32c(readable_bytes(**file, place.position, place.size)) == crc;
  }

  void read_wal(const std::string& path, uint64_t number, ByteView bytes) {
    if (bytes.size() < kWalBlock) return;
    const auto file = parse_wal_segment_header(bytes.first(kWalBlock), path);
    for (uint64_t at = kWalBlock; file && at < bytes.size(); at += kWalBlock) {
      auto group = parse_wal_group_header(file->owner, number, at, bytes.subspan(at));
      const WalSectors sectors{file->owner, number, at};
      if (!group && bytes.size() - at >= kWalBlock)
        group = correct_wal_group_header(sectors, bytes.subspan(at, kWalBlock));
      if (!group || group->extent() > bytes.size() - at) continue;
      WalSequence& floor = floors_[shard_of_file(path)];
      floor = std::max(floor, group->floor);
      const Slice body = unstamp_wal(bytes.subspan(at, group->extent()), at);
      const bool is_torn = has_unwritten_sector(sectors, bytes.subspan(at, group->extent()));
      bool is_expected = true;
      for (uint64_t in = group->frames_at(); in < group->size();) {
        if (is_expected && !is_torn)
          correct_wal_frame(file->owner, number, body.mutable_view().subspan(in));
        const auto header = parse_wal_frame_header(file->owner, number, body.view().subspan(in));
        is_expected = header.has_value();
        if (!header) {
          ++in;
          continue;
        }
        const ByteView payload =
            body.view().subspan(in + kWalFrameHeaderSize, header->payload_size);
        if (crc32c(payload) == header->frame.payload_crc)
          frames_.push_back({header->frame, Slice(payload), {path, group->position_of(in)}});
        in += kWalFrameHeaderSize + header->payload_size;
      }
    }
  }

  void take_frame(const WalFrame& frame, ByteView payload, const StoredLog::Place& place) {
    // The write-ahead log has released such a frame, although its file may still exist.
    if (frame.sequence < floors_.at(shard_of_file(place.path))) return;
    StoredLog& log = logs_[frame.key];
    sequences_[shard_of_file(place.path)].insert(frame.sequence);
    if (frame.kind == FrameKind::kDelete) log = {};
    if (frame.kind == FrameKind::kState) {
      log.state = decode_log_state(payload).value();
      if (log.state->reset) log.in_wal.clear();
    }
    if (frame.kind == FrameKind::kPlacedEntry) {
      const auto batch = PlacedBatch::decode(payload);
      if (!batch || !is_in_data_file(place.path, batch->place, batch->crc)) return;
    } else if (frame.kind != FrameKind::kEntry) {
      return;
    }
    log.in_wal.insert({frame.meta.index, {frame.meta.term, place, frame.sequence, frame.original}});
  }

  // A lost frame between two terms may have replaced the earlier entry, so nothing proves that the
  // later one continues the log (I-R3).
  void drop_unproven(StoredLog& log) {
    for (auto next = log.in_wal.begin(); next != log.in_wal.end();) {
      const auto first = log.in_wal.lower_bound(next->first);
      const StoredLog::Intact& before =
          (first == log.in_wal.begin() ? next : std::prev(first))->second;
      bool proven = true;
      if (before.term != next->second.term)
        for (WalSequence between = before.sequence; between < next->second.original; ++between)
          proven = proven && sequences_[shard_of_file(before.place.path)].contains(between);
      next = proven ? std::next(next) : log.in_wal.erase(next);
    }
  }

  void read_file_of(const PartitionKey& key, const std::string& path, ByteView bytes) {
    StoredLog& log = logs_[key];
    const std::string_view name = last_component(path);
    if (name == "snapshot" && bytes.size() > 4 &&
        ByteReader(bytes.last(4)).u32() == crc32c(bytes.first(bytes.size() - 4)))
      log.snapshot = {path, 8};
    if (name.ends_with(".log") || name.ends_with(".patch"))
      read_chunks(key, path, bytes, log.in_segments);
    if (log.state && log.state->compacted &&
        name ==
            Segment::file_name(LogIndex(log.state->compacted->number), Segment::Kind::kCompacted))
      log.compacted_is_whole =
          read_chunks(key, path, bytes, log.in_compacted) == log.state->compacted->file_bytes;
  }

  // Returns the number of the file's bytes that are intact.
  uint64_t read_chunks(const PartitionKey& key, const std::string& path, ByteView bytes,
                       StoredLog::Entries& into) const {
    if (bytes.size() < kSegmentHeaderSize) return 0;
    const Slice head(bytes.first(kSegmentHeaderSize));
    // A start removes a patch that has any damage.
    if (!path.ends_with(".patch")) correct_header(head.mutable_view());
    if (!parse_segment_header(head.view(), path)) return 0;
    const auto is_intact = [&](const Envelope& e) {
      if (e.data_file != 0)
        return is_in_data_file(path, {e.data_file, static_cast<uint32_t>(e.position), e.size},
                               e.crc);
      return e.position + e.size <= bytes.size() &&
             crc32c(bytes.subspan(e.position, e.size)) == e.crc;
    };
    uint64_t intact = kSegmentHeaderSize;
    for (const ChunkDirectory& chunk : chunks_in(key, bytes)) {
      const uint64_t at = chunk.position;
      const auto is_readable = [&](const Envelope& e) {
        if (e.meta.kind == EntryKind::kBatch) return is_intact(e);
        return crc32c(chunk.header.sub(e.position - at, e.size)) == e.crc;
      };
      if (!chunk.salvaged && std::ranges::all_of(chunk.envelopes, is_intact))
        intact += chunk.end - at;
      for (const Envelope& e : chunk.envelopes)
        if (is_readable(e))
          into.insert({e.meta.index,
                       {e.meta.term, {path, e.data_file == 0 && e.size > 0 ? e.position : at}}});
    }
    return intact;
  }

  const DiskImage& disk_;
  StoredLogs logs_;
  std::vector<Frame> frames_;
  std::map<std::string, WalSequence> floors_;               ///< By shard.
  std::map<std::string, std::set<WalSequence>> sequences_;  ///< The intact frames of each shard.
};

}  // namespace

bool StoredLog::has(LogIndex index, std::optional<Term> term) const {
  if (!state) return false;
  if (index <= state->prefix.index)
    return !state->compacted || compacted_is_whole || in_compacted.contains(index);
  const auto [first, end] = (ends_without(index) ? in_wal : in_segments).equal_range(index);
  return std::any_of(first, end,
                     [&](const auto& one) { return !term || one.second.term == *term; });
}

bool StoredLog::ends_without(LogIndex index) const {
  return !state || index > std::max(state->prefix.index, state->flushed.index);
}

StoredLogs read_stored_logs(const DiskImage& disk) { return StoredLogReader(disk).read(); }

StoredLogs read_stored_logs(World& world, NodeId machine) {
  StoredLogs logs;
  for (uint32_t d = 0; d < world.disk_count(machine); ++d)
    logs.merge(read_stored_logs(world.disk(machine, d).image()));
  return logs;
}

}  // namespace taffrail::sim
