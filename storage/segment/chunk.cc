// Chunks and segment headers, to and from bytes. Pure; the tables are in docs/internals/formats.md,
// "Segments".
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/key_bytes.h"
#include "storage/fixed_fields.h"
#include "storage/read_damaged.h"
#include "storage/segment/segment.h"

namespace taffrail {

namespace {

constexpr uint32_t kChunksMagic = 0x54465347;  // "TFSG"
constexpr uint32_t kChunkMagic = 0x5446434b;   // "TFCK"
constexpr uint16_t kVersion = 3;
constexpr uint16_t kVersionWithoutPlaces = 2;  // 1 had no notes.
constexpr uint32_t kHeaderBytesMax = 1u << 30;

struct Fixed {
  uint32_t entry_count = 0;
  PartitionKey key;
  uint64_t position = 0;
  LogIndex first_index;
  uint32_t side_bytes = 0;
  uint16_t note_bytes = 0;
  uint32_t data_bytes = 0;
  Offset base_offset;
  Offset next_offset;
  uint32_t index_span = 0;
  uint32_t crc = 0;
};

Result<Fixed> parse_fixed(const PartitionKey& key, uint64_t position, ByteView bytes) {
  ByteReader in(bytes);
  if (in.u32() != kChunkMagic) return fail(Errc::kCorrupt, "no chunk begins at this position");
  const uint16_t version = in.u16();
  Fixed fixed;
  fixed.note_bytes = in.u16();
  fixed.entry_count = in.u32();
  fixed.key.partition = in.i32();
  fixed.key.topic.high = in.u64();
  fixed.key.topic.low = in.u64();
  fixed.position = in.u64();
  fixed.first_index = LogIndex(in.i64());
  fixed.side_bytes = in.u32();
  fixed.data_bytes = in.u32();
  fixed.base_offset = Offset(in.i64());
  fixed.next_offset = Offset(in.i64());
  fixed.index_span = in.u32();
  fixed.crc = in.u32();
  if (!in.ok()) return fail(Errc::kCorrupt, "the file ends inside a chunk's header");
  // No file has chunks of a later format than its own: here it is a byte that has changed.
  if (version == 0 || version > kVersion)
    return fail(Errc::kCorrupt, fmt::format("a chunk has format {}, but its file has format {}",
                                            version, kVersion));
  // A chunk of another log, or of another place in this one, is a write that went astray.
  if (fixed.key != key || fixed.position != position)
    return fail(Errc::kCorrupt, fmt::format("the chunk belongs to {}, at position {}",
                                            fixed.key.text(), fixed.position));
  if (fixed.entry_count == 0 || fixed.entry_count > kChunkEntriesMax ||
      fixed.index_span < fixed.entry_count || fixed.first_index.value < 0 ||
      fixed.first_index.value > INT64_MAX / 2 || fixed.base_offset.value < 0 ||
      fixed.next_offset < fixed.base_offset || fixed.next_offset.value > INT64_MAX / 2 ||
      fixed.note_bytes > fixed.side_bytes ||
      uint64_t{fixed.entry_count} * kEnvelopeSize + fixed.side_bytes > kHeaderBytesMax)
    return fail(Errc::kCorrupt, "a chunk's header is invalid");
  return fixed;
}

}  // namespace

EncodedChunk encode_chunk(const PartitionKey& key, uint64_t position,
                          std::span<const Entry> entries, std::span<const uint32_t> crcs,
                          ByteView note, std::span<const DataPlace> places, uint16_t seal) {
  CHECK(!entries.empty() && entries.size() == crcs.size() && entries.size() <= kChunkEntriesMax);
  CHECK(note.size() <= kNoteBytesMax);
  EncodedChunk chunk;
  ByteWriter envelopes;
  ByteWriter side;
  ChunkRef& ref = chunk.ref;
  chunk.data.reserve(entries.size());
  envelopes.reserve(entries.size() * kEnvelopeSize);
  for (size_t i = 0; i < entries.size(); ++i) {
    const EntryMeta& meta = entries[i].meta;
    const bool placed = !places.empty() && places[i].file != 0;
    const uint32_t size =
        placed ? places[i].size : static_cast<uint32_t>(entries[i].payload.size());
    const auto envelope =
        fixed_fields(meta.index.value, meta.term.value, meta.base_offset.value, meta.offset_count,
                     size, meta.max_timestamp, crcs[i], static_cast<uint8_t>(meta.kind),
                     static_cast<uint8_t>(placed), seal);
    static_assert(sizeof envelope == kEnvelopeSize);
    envelopes.bytes(envelope);
    if (meta.kind == EntryKind::kBatch) {
      if (placed)
        write_place(side, places[i]);
      else
        chunk.data.push_back(entries[i].payload);
      ref.data_bytes += size;
      ref.placed_bytes += placed ? size : 0;
      ref.max_timestamp = std::max(ref.max_timestamp, meta.max_timestamp);
    } else {
      side.bytes(entries[i].payload.view());
    }
  }
  side.bytes(note);
  const EntryMeta& front = entries.front().meta;
  const EntryMeta& back = entries.back().meta;
  ref.first_index = front.index;
  ref.next_index = back.index + 1;
  ref.base_offset = front.base_offset;
  ref.next_offset = back.next_offset();
  ref.position = position;

  ByteWriter out;
  out.reserve(kChunkHeaderSize + envelopes.size() + side.size());
  out.u32(kChunkMagic);
  out.u16(ref.placed_bytes > 0 ? kVersion : kVersionWithoutPlaces);
  out.u16(static_cast<uint16_t>(note.size()));
  out.u32(static_cast<uint32_t>(entries.size()));
  out.i32(key.partition);
  out.u64(key.topic.high);
  out.u64(key.topic.low);
  out.u64(position);
  out.i64(front.index.value);
  out.u32(static_cast<uint32_t>(side.size()));
  out.u32(ref.data_bytes - ref.placed_bytes);
  out.i64(ref.base_offset.value);
  out.i64(ref.next_offset.value);
  out.u32(static_cast<uint32_t>(ref.next_index - ref.first_index));
  const uint32_t crc = crc32c(side.view(), crc32c(envelopes.view(), crc32c(out.view())));
  out.u32(crc);
  CHECK(out.size() == kChunkHeaderSize);
  out.bytes(envelopes.view());
  out.bytes(side.view());
  chunk.header = out.take();
  ref.header_bytes = static_cast<uint32_t>(chunk.header.size());
  return chunk;
}

Result<uint32_t> chunk_header_bytes(const PartitionKey& key, uint64_t position, ByteView bytes) {
  const Fixed fixed = TRY(parse_fixed(key, position, bytes));
  return static_cast<uint32_t>(kChunkHeaderSize + fixed.entry_count * kEnvelopeSize +
                               fixed.side_bytes);
}

namespace {

constexpr size_t kEntryCountAt = 8;
constexpr size_t kSideBytesAt = 48;
constexpr size_t kChunkCrcAt = kChunkHeaderSize - 4;

// The XOR of a header's stored and computed checksums.
uint32_t crc_difference(ByteView header) {
  return crc32c(header.subspan(kChunkHeaderSize), crc32c(header.first(kChunkCrcAt))) ^
         ByteReader(header.subspan(kChunkCrcAt)).u32();
}

// Does not verify the header's checksum.
Result<ChunkDirectory> parse_envelopes(const Fixed& fixed, Slice header) {
  const uint64_t position = fixed.position;
  const size_t size = header.size();
  ChunkDirectory chunk;
  chunk.position = position;
  chunk.data_position = position + size;
  chunk.end = chunk.data_position + fixed.data_bytes;
  chunk.first_index = fixed.first_index;
  chunk.next_index = fixed.first_index + fixed.index_span;
  chunk.base_offset = fixed.base_offset;
  chunk.next_offset = fixed.next_offset;
  chunk.envelopes.reserve(fixed.entry_count);
  ByteReader in(header.view().subspan(kChunkHeaderSize));
  uint64_t side = position + kChunkHeaderSize + fixed.entry_count * kEnvelopeSize;
  uint64_t data = chunk.data_position;
  for (uint32_t i = 0; i < fixed.entry_count; ++i) {
    Envelope e;
    e.meta.index = LogIndex(in.i64());
    e.meta.term = Term(in.i64());
    e.meta.base_offset = Offset(in.i64());
    e.meta.offset_count = in.i32();
    e.size = in.u32();
    e.meta.max_timestamp = in.i64();
    e.crc = in.u32();
    const uint8_t kind = in.u8();
    const bool placed = in.u8() != 0;
    chunk.seal = in.u16();
    if (kind < 1 || kind > static_cast<uint8_t>(EntryKind::kCommand))
      return fail(Errc::kCorrupt, "an entry has an unknown kind");
    e.meta.kind = static_cast<EntryKind>(kind);
    uint64_t& at = e.meta.kind == EntryKind::kBatch && !placed ? data : side;
    e.position = at;
    at += placed ? kPlaceSize : e.size;
    if (placed) {
      ByteReader stored(header.view().subspan(std::min<uint64_t>(e.position - position, size)));
      const DataPlace place = read_place(stored);
      if (place.file == 0 || place.size != e.size || place.end() > UINT32_MAX ||
          e.meta.kind != EntryKind::kBatch)
        return fail(Errc::kCorrupt, "a reference to a data file is invalid");
      e.data_file = place.file;
      e.position = place.position;
    }
    const LogIndex lowest = i == 0 ? fixed.first_index : chunk.envelopes.back().meta.index + 1;
    if (e.meta.index < lowest || e.meta.index >= chunk.next_index || e.meta.offset_count < 0)
      return fail(Errc::kCorrupt, "a chunk's entries are out of order");
    chunk.envelopes.push_back(e);
  }
  if (side + fixed.note_bytes != chunk.data_position || data != chunk.end)
    return fail(Errc::kCorrupt, "the sizes of a chunk's entries do not add up to its size");
  chunk.note = header.sub(header.size() - fixed.note_bytes, fixed.note_bytes);
  chunk.header = std::move(header);
  return chunk;
}

// The size that the fixed fields state, whether or not they are valid.
uint64_t stated_header_bytes(ByteView fixed) {
  return kChunkHeaderSize +
         uint64_t{ByteReader(fixed.subspan(kEntryCountAt)).u32()} * kEnvelopeSize +
         ByteReader(fixed.subspan(kSideBytesAt)).u32();
}

// The envelopes hold the checksums of the internal payloads. The header's checksum can be computed
// from those instead of the payloads, and then verifies everything else at its full strength.
std::optional<ChunkDirectory> verify_around_payloads(const PartitionKey& key, uint64_t position,
                                                     const Slice& header) {
  const Result<Fixed> fixed = parse_fixed(key, position, header.view());
  if (!fixed) return std::nullopt;
  Result<ChunkDirectory> chunk = parse_envelopes(*fixed, header);
  if (!chunk) return std::nullopt;
  const ByteView bytes = header.view();
  uint32_t crc = crc32c(bytes.first(kChunkCrcAt));
  size_t covered = kChunkHeaderSize;
  for (const Envelope& e : chunk->envelopes) {
    if (e.meta.kind == EntryKind::kBatch) continue;
    const size_t at = e.position - position;
    crc = crc32c_combine(crc32c(bytes.subspan(covered, at - covered), crc), e.crc, e.size);
    covered = at + e.size;
  }
  if (crc32c(bytes.subspan(covered), crc) != fixed->crc) return std::nullopt;
  for (const Envelope& e : chunk->envelopes) {
    if (e.meta.kind == EntryKind::kBatch) continue;
    const MutableBytes payload = header.mutable_view().subspan(e.position - position, e.size);
    if (crc32c(payload) != e.crc) correct_payload(payload, e.crc);
  }
  return *std::move(chunk);
}

std::optional<ChunkDirectory> parse_flipped(const PartitionKey& key, uint64_t position,
                                            ByteView bytes, size_t bit) {
  const Slice fixed(bytes.first(kChunkHeaderSize));
  if (bit < kChunkHeaderSize * 8) flip_bit(fixed.mutable_view(), bit);
  const Result<uint32_t> size = chunk_header_bytes(key, position, fixed.view());
  if (!size || *size > bytes.size()) return std::nullopt;
  const Slice header(bytes.first(*size));
  flip_bit(header.mutable_view(), bit);
  Result<ChunkDirectory> chunk = parse_chunk(key, position, header);
  return chunk ? std::optional(*std::move(chunk)) : std::nullopt;
}

// The checksum lies between the fixed fields and the rest of the bytes that it covers.
std::optional<size_t> flipped_bit_of(ByteView header) {
  const size_t covered = header.size() - 4;
  const auto bit = find_flipped_bit(covered, crc_difference(header));
  if (!bit || *bit < kChunkCrcAt * 8) return bit;
  return *bit < covered * 8 ? *bit + 32 : *bit - (covered - kChunkCrcAt) * 8;
}

}  // namespace

Result<ChunkDirectory> parse_chunk(const PartitionKey& key, uint64_t position, Slice header) {
  const Fixed fixed = TRY(parse_fixed(key, position, header.view()));
  if (header.size() != stated_header_bytes(header.view()))
    return fail(Errc::kCorrupt, "the file ends inside a chunk's header");
  if (crc_difference(header.view()) != 0)
    return fail(Errc::kCorrupt, "the checksum of a chunk's header does not match");
  return parse_envelopes(fixed, std::move(header));
}

std::optional<ChunkDirectory> salvage_chunk(const PartitionKey& key, uint64_t position,
                                            ByteView bytes) {
  if (bytes.size() < kChunkHeaderSize) return std::nullopt;
  std::optional<ChunkDirectory> chunk;
  if (const uint64_t size = stated_header_bytes(bytes); size <= bytes.size()) {
    chunk = verify_around_payloads(key, position, Slice(bytes.first(size)));
    if (const auto bit = chunk ? std::nullopt : flipped_bit_of(bytes.first(size)))
      chunk = parse_flipped(key, position, bytes, *bit);
  }
  // A flipped bit in these two fields hides how many bytes the checksum covers.
  for (const size_t field : {kEntryCountAt, kSideBytesAt})
    for (size_t bit = field * 8; !chunk && bit < (field + 4) * 8; ++bit)
      chunk = parse_flipped(key, position, bytes, bit);
  if (chunk) chunk->salvaged = true;
  return chunk;
}

bool SegmentHeader::is_old() const { return version < kVersionWithoutPlaces; }
bool SegmentHeader::takes_places() const { return version > kVersionWithoutPlaces; }

std::string encode_segment_header(const PartitionKey& key, LogIndex first, Offset base,
                                  bool with_places, uint16_t seal) {
  ByteWriter out;
  out.u32(kChunksMagic);
  out.u16(with_places ? kVersion : kVersionWithoutPlaces);
  out.u16(seal);
  write_key(out, key);
  out.u32(0);
  out.i64(first.value);
  out.i64(base.value);
  out.u64(0);
  out.u32(0);
  out.u32(crc32c(out.view()));
  CHECK(out.size() == kSegmentHeaderSize);
  return std::string(as_text(out.view()));
}

Result<SegmentHeader> parse_segment_header(ByteView bytes, std::string_view file) {
  ByteReader in(bytes);
  if (in.u32() != kChunksMagic)
    return fail(Errc::kCorrupt, fmt::format("{} is not a segment", file));
  SegmentHeader header;
  header.version = in.u16();
  header.seal = in.u16();
  header.key = read_key(in);
  in.u32();
  header.first = LogIndex(in.i64());
  header.base = Offset(in.i64());
  in.u64();
  in.u32();
  const uint32_t crc = in.u32();
  if (!in.ok() || crc != crc32c(bytes.first(kSegmentHeaderSize - 4)))
    return fail(Errc::kCorrupt, fmt::format("{}: the checksum of its header does not match", file));
  if (header.version == 0 || header.version > kVersion)
    return fail(Errc::kUnsupported,
                fmt::format("{} has format {}, but this version reads only up to format {}: start "
                            "the version that wrote it, or a newer one",
                            file, header.version, kVersion));
  return header;
}

}  // namespace taffrail
