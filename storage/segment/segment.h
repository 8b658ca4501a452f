// Segments: the committed prefix of a log, in chunks that clients are served from. Never cut at the
// end.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/result.h"
#include "base/units.h"
#include "runtime/disk.h"
#include "storage/segment/data_format.h"
#include "storage/types.h"

namespace taffrail {

class DataFiles;

/// Size of the header of a segment's file, of a chunk's fixed fields and of one envelope.
inline constexpr size_t kSegmentHeaderSize = 64;
inline constexpr size_t kChunkHeaderSize = 80;
inline constexpr size_t kEnvelopeSize = 48;
/// A chunk's limits. A header that exceeds them is invalid.
inline constexpr uint32_t kChunkEntriesMax = 1u << 20;
/// A note is owner data stored with a chunk. The next start reads the newest one.
inline constexpr size_t kNoteBytesMax = 65535;

/// One entry of a chunk: its meta data, and where its payload lies.
struct Envelope {
  EntryMeta meta;
  uint32_t size = 0;
  uint32_t crc = 0;
  uint64_t position = 0;   ///< Place of the payload in its file.
  uint64_t data_file = 0;  ///< That file; 0: the segment itself.
};

/// A chunk's header, parsed and verified: which entries it holds, and where.
struct ChunkDirectory {
  uint64_t position = 0;  ///< Place of the header in the file.
  uint64_t data_position = 0;
  uint64_t end = 0;  ///< One past the chunk.
  LogIndex first_index;
  LogIndex next_index;  ///< One past the last index that the chunk covers.
  Offset base_offset;
  Offset next_offset;
  std::vector<Envelope> envelopes;  ///< Ascending by index.
  Slice header;                     ///< With the payloads that clients never see.
  Slice note;                       ///< Its bytes; empty if there is none.
  bool salvaged = false;            ///< Its bytes in the file are damaged (salvage_chunk).
  uint16_t seal = 0;  ///< That of its file, unless an earlier version wrote the chunk.
};

/// What the sparse index keeps of a chunk.
struct ChunkRef {
  LogIndex first_index;
  LogIndex next_index;
  Offset base_offset;
  Offset next_offset;
  uint64_t position = 0;
  uint32_t header_bytes = 0;
  uint32_t data_bytes = 0;    ///< All its batches.
  uint32_t placed_bytes = 0;  ///< Those of them that lie in data files.
  int64_t max_timestamp = -1;
  uint64_t end() const { return position + header_bytes + data_bytes - placed_bytes; }
  bool has_batches() const { return next_offset > base_offset || data_bytes > 0; }
  bool operator==(const ChunkRef&) const = default;
};

/// The entries of one chunk, as encode_chunk() takes them.
struct ChunkContent {
  std::span<const Entry> entries;
  std::span<const uint32_t> crcs;
  std::span<const DataPlace> places;
};

/// A chunk ready to be written: `header`, then the payloads of `data`, back to back.
struct EncodedChunk {
  std::string header;
  std::vector<Slice> data;
  ChunkRef ref;
};

/// Encodes `entries` (ascending, with the CRC-32C of each payload) for `position` of a segment of
/// `key`. `places` is empty, or has one for each entry. An entry in a data file needs no payload.
EncodedChunk encode_chunk(const PartitionKey& key, uint64_t position,
                          std::span<const Entry> entries, std::span<const uint32_t> crcs,
                          ByteView note = {}, std::span<const DataPlace> places = {},
                          uint16_t seal = 0);
/// Size of a chunk's header with its envelopes and side data, from its first kChunkHeaderSize
/// bytes, which must be those of a chunk of `key` at `position`. Errors: kCorrupt, kUnsupported.
Result<uint32_t> chunk_header_bytes(const PartitionKey& key, uint64_t position, ByteView fixed);
/// Parses and verifies a whole header. Errors: kCorrupt.
Result<ChunkDirectory> parse_chunk(const PartitionKey& key, uint64_t position, Slice header);
/// Recovers a header that parse_chunk() refuses, if it has one flipped bit or only its internal
/// payloads are damaged. Such payloads fail their own checksums. `bytes` begins with the header,
/// and may be longer.
std::optional<ChunkDirectory> salvage_chunk(const PartitionKey& key, uint64_t position,
                                            ByteView bytes);

std::string encode_segment_header(const PartitionKey& key, LogIndex first, Offset base,
                                  bool with_places = false, uint16_t seal = 0);
struct SegmentHeader {
  uint16_t version = 0;
  PartitionKey key;
  LogIndex first;
  Offset base;
  uint16_t seal = 0;  ///< Wal::seal() of the file's creator, or 0.
  /// Chunks as they are written now have no place behind it.
  bool is_old() const;
  /// Its chunks may name places in data files.
  bool takes_places() const;
};
/// Errors: kCorrupt; kUnsupported for a newer format. `file` is named in the message.
Result<SegmentHeader> parse_segment_header(ByteView bytes, std::string_view file);

/// The readable chunks of a segment file, and the damage between them.
struct SegmentScan {
  std::vector<ChunkDirectory> chunks;
  std::vector<Damage> damage;  ///< `file` is left to the caller.
};
/// Scans from a chunk at byte `from` up to byte `end` (at most the file's end). Behind damage it
/// accepts only a chunk with `seal`, unless that is 0. Errors: kIo, kUnsupported.
Result<SegmentScan> scan_segment(Task& task, File& file, const PartitionKey& key, uint16_t seal = 0,
                                 uint64_t end = UINT64_MAX, uint64_t from = kSegmentHeaderSize);

/// One segment of a log, open as long as it lives. Written by one fiber at a time, read by any.
class Segment {
 public:
  /// Where a term begins within this segment.
  struct TermStart {
    LogIndex first;
    Term term;
    Offset start;
    bool operator==(const TermStart&) const = default;
  };

  enum class Kind : uint8_t {
    kLog,        ///< NAME.log.
    kPatch,      ///< NAME.patch fills a hole of another.
    kCompacted,  ///< NAME.compacted has gaps. Its `first` is a number, not an entry's index.
  };

  /// A new file in `directory`. Its name is not durable until sync() of the segment. It takes
  /// places if `data` is given.
  static Result<std::unique_ptr<Segment>> create(Task& task, Disk& disk, const PartitionKey& key,
                                                 std::string_view directory, LogIndex first,
                                                 Offset base, Kind kind = Kind::kLog,
                                                 DataFiles* data = nullptr, uint16_t seal = 0);
  /// An old file, known to hold chunks up to byte `end` (0: as far as the file reaches). Reads the
  /// index beside it if that fits, and scans the headers of chunks behind it. Damage found goes to
  /// `damage`, and leaves a hole. Errors: kUnsupported, kIo; kCorrupt if the file's own header is
  /// not one of ours.
  static Result<std::unique_ptr<Segment>> open(Task& task, Disk& disk, const PartitionKey& key,
                                               std::string_view directory, LogIndex first,
                                               uint64_t end, std::vector<Damage>& damage,
                                               Kind kind = Kind::kLog, DataFiles* data = nullptr);
  ~Segment();

  /// Writes one chunk behind the last. Not durable until sync(). After an error nothing has
  /// changed, and the next chunk goes to the same place. Errors: kIo, kNoSpace.
  Result<> append(Task& task, std::span<const Entry> entries, std::span<const uint32_t> crcs,
                  ByteView note = {}, std::span<const DataPlace> places = {});
  /// The same for several chunks, in one write. The last one gets the note.
  Result<> append(Task& task, std::span<const ChunkContent> chunks, ByteView note);
  /// Errors: kIo; never retried by the caller.
  Result<> sync(Task& task);
  /// Keeps a power cut from bringing back the chunks that a start has cut off. The log may get
  /// other entries in their place, and a later start would salvage them (I-R4). A full disk is no
  /// error.
  Result<> make_end_durable(Task& task);
  bool synced() const { return synced_end_ == end_ && !cut_; }
  uint64_t end() const { return end_; }
  uint64_t synced_end() const { return synced_end_; }
  /// Writes the index beside the file. It is derived: a crash may lose it.
  Result<> write_index(Task& task, bool durably = true);
  /// Writes the index of a segment that still grows, for a start after a mere kill: now and then,
  /// and not durably, once all of it is synced.
  Result<> note_index(Task& task);

  /// The header of the chunk that holds `index`. Errors: kCorrupt inside a hole or for a bad
  /// header.
  Result<std::shared_ptr<const ChunkDirectory>> read_directory(Task& task, LogIndex index);
  /// Payloads of envelopes [from, to) of a chunk, each verified: fewer if a later one is bad. One
  /// read for batches that lie together. Errors: kCorrupt if the first one is bad; kIo.
  Result<std::vector<Entry>> read_payloads(Task& task, const ChunkDirectory& chunk, size_t from,
                                           size_t to);

  /// The newest note of its last few chunks; empty if they have none, or it cannot be read. Errors:
  /// kIo, kCancelled.
  Result<Slice> read_note(Task& task);
  /// Made by an earlier version: takes no more chunks.
  bool is_old() const { return old_; }
  bool takes_places() const { return data_ != nullptr; }
  /// All that its chunks name in data files, ascending; neighbours are one.
  const std::vector<DataPlace>& places() const { return places_; }
  /// Its own file, for Connection::send_file.
  const std::shared_ptr<File>& file() const { return file_; }
  /// Until when chunk number `chunk` may be sent without being verified again.
  Instant& trusted_until(size_t chunk) {
    trusted_until_.resize(chunks_.size());
    return trusted_until_[chunk];
  }

  LogIndex first() const { return first_; }
  /// One past the last entry.
  LogIndex next() const { return next_; }
  Offset base() const { return base_; }
  Offset next_offset() const { return next_offset_; }
  int64_t max_timestamp() const { return max_timestamp_; }
  /// The payloads of all entries, and those of the batches.
  ByteCount payload_bytes() const { return payload_bytes_; }
  ByteCount batch_bytes() const { return batch_bytes_; }
  const std::string& path() const { return path_; }
  const std::vector<ChunkRef>& chunks() const { return chunks_; }
  const std::vector<TermStart>& terms() const { return terms_; }
  /// kConfig entries within.
  const std::vector<Entry>& configs() const { return configs_; }
  const std::vector<std::pair<LogIndex, LogIndex>>& holes() const { return holes_; }
  /// Adds a hole for the missing entries up to `next`, with offsets up to `next_offset`.
  void add_hole_to(LogIndex next, Offset next_offset);
  /// Marks the whole damaged chunk that holds `index` as a hole. False if it already was one.
  bool add_hole_at(LogIndex index);

  /// Reads and verifies every byte of one chunk, from the disk. Returns the size of its payloads.
  /// Errors: kCorrupt, kIo, kCancelled.
  Result<ByteCount> check_chunk(Task& task, LogIndex first);
  /// Verifies all chunks. Errors are returned as damage, except kCancelled.
  Result<std::vector<Damage>> scrub(Task& task);
  /// Removes the file and its index. Readers that hold the segment's file may finish.
  Result<> remove(Task& task);

  /// "00000000000000000042.log" for index 42, and back; nothing if it is not such a name.
  static std::string file_name(LogIndex first, Kind kind = Kind::kLog);
  static std::optional<LogIndex> parse_file_name(std::string_view name, Kind kind = Kind::kLog);

 private:
  Segment(Disk& disk, PartitionKey key, std::string directory, LogIndex first, Kind kind);
  Result<> scan(Task& task, uint64_t end, std::vector<Damage>& damage);
  Result<bool> load_index(Task& task, uint64_t end);
  void note_chunk(const ChunkRef& ref, const ChunkDirectory& chunk);
  void note_place(const DataPlace& place);
  Result<Slice> read_together(Task& task, std::span<const Envelope> from);
  std::string index_path() const;

  Disk& disk_;
  PartitionKey key_;
  std::string directory_;
  std::string path_;
  Kind kind_;
  uint16_t seal_ = 0;
  std::shared_ptr<File> file_;
  DataFiles* data_ = nullptr;
  LogIndex first_;
  LogIndex next_;
  Offset base_;
  Offset next_offset_;
  uint64_t end_ = 0;
  uint64_t synced_end_ = 0;
  bool name_synced_ = false;
  bool cut_ = false;  ///< The file was truncated, and a crash may undo that.
  bool old_ = false;
  size_t indexed_ = 0;  ///< Chunks in the index beside it.
  int64_t max_timestamp_ = -1;
  ByteCount payload_bytes_ = 0;
  ByteCount batch_bytes_ = 0;
  std::vector<ChunkRef> chunks_;
  std::vector<DataPlace> places_;
  std::vector<Instant> trusted_until_;
  std::vector<TermStart> terms_;
  std::vector<Entry> configs_;
  std::vector<std::pair<LogIndex, LogIndex>> holes_;
  std::shared_ptr<const ChunkDirectory> last_directory_;  ///< Cached for sequential readers.
};

}  // namespace taffrail
