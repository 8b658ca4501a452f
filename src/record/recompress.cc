#include "record/recompress.h"

#include <algorithm>
#include <vector>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/varint.h"
#include "record/record_stream.h"

namespace taffrail {
namespace {

Slice with_payload(const BatchView& batch, Codec codec, int32_t record_count, ByteView payload) {
  const ByteView header = batch.bytes().first(BatchLayout::kRecords);
  ByteWriter out;
  out.reserve(header.size());
  out.bytes(header.first(BatchLayout::kLength));
  out.u32(
      static_cast<uint32_t>(BatchLayout::kHeaderSize - BatchLayout::kLogOverhead + payload.size()));
  out.bytes(header.subspan(BatchLayout::kLeaderEpoch,
                           BatchLayout::kAttributes - BatchLayout::kLeaderEpoch));
  out.u16(static_cast<uint16_t>((batch.attributes() & ~BatchAttributes::kCodecMask) |
                                static_cast<uint16_t>(codec)));
  out.bytes(header.subspan(BatchLayout::kLastOffsetDelta));
  out.patch_u32(BatchLayout::kRecordCount, static_cast<uint32_t>(record_count));
  return Slice::make(header.size() + payload.size(), [&](MutableBytes to) {
    std::ranges::copy(payload, std::ranges::copy(out.view(), to.begin()).out);
    out.patch_u32(BatchLayout::kCrc, crc32c(to.subspan(BatchLayout::kAttributes)));
    std::ranges::copy(out.view(), to.begin());
  });
}

// The limits for a payload that is written while `reader` is read. After the reader has ended,
// with_payload() copies the payload once.
CodecLimits beside(const auto& reader, CodecLimits limits) {
  if (limits.may_hold)
    limits.may_hold = [&reader, may_hold = limits.may_hold](size_t output) {
      return may_hold(output + std::max(output, reader.held_bytes()));
    };
  return limits;
}

Result<Slice> recompress_payload(Codec from, ByteView payload, Codec to,
                                 const CodecLimits& limits) {
  if (from == Codec::kNone) return compress_within(to, payload, limits);
  const Decompressed records = TRY(decompress_or_measure(from, payload, limits));
  if (records.whole) return compress_within(to, *records.whole, limits);
  CodecPieces pieces;
  pieces.begin(from, payload, limits);
  return compress_pieces(
      to, records.size_bytes, [&] { return pieces.next(); }, beside(pieces, limits));
}

struct KeptRecords {
  std::vector<bool> stay;  ///< By their places in the batch.
  int32_t count = 0;
  size_t size_bytes = 0;
};

Result<KeptRecords> choose_records(RecordWalk records,
                                   const std::function<bool(const RecordView&)>& stays) {
  KeptRecords kept;
  ByteWriter length;
  while (const auto record = TRY(records.next())) {
    kept.stay.push_back(stays(*record));
    if (!kept.stay.back()) continue;
    length.clear();
    write_varint(length, record->length);
    kept.size_bytes += length.size() + static_cast<size_t>(record->length);
    ++kept.count;
  }
  return kept;
}

// Reads the batch once more, and holds none of its records.
Result<Slice> compress_kept(const BatchView& batch, Codec codec, const KeptRecords& kept,
                            const CodecLimits& limits) {
  RecordStream stream(batch, limits);
  Offset from = batch.base_offset();
  size_t place = 0;
  ByteWriter length;
  const auto next = [&]() -> Result<ByteView> {
    if (place > 0)
      if (const ByteView piece = TRY(stream.read_piece()); !piece.empty()) return piece;
    while (const auto head = TRY(stream.seek(from))) {
      from = head->offset + 1;
      if (!kept.stay[place++]) continue;
      length.clear();
      write_varint(length, static_cast<int32_t>(head->size_bytes));
      return length.view();
    }
    return ByteView();
  };
  CodecLimits packing = beside(stream, limits);
  packing.max_bytes = INT32_MAX - BatchLayout::kHeaderSize;
  return compress_pieces(codec, kept.size_bytes, next, packing);
}

}  // namespace

Result<Slice> recompress(const BatchView& batch, Codec codec, const CodecLimits& limits) {
  const auto present = batch.codec();
  if (!present) return fail(Errc::kUnsupported, "the batch names a codec that does not exist");
  const Slice payload = TRY(recompress_payload(*present, batch.payload(), codec, limits));
  return with_payload(batch, codec, batch.record_count(), payload);
}

Result<Slice> filter_records(const Slice& bytes,
                             const std::function<bool(const RecordView&)>& stays,
                             const CodecLimits& limits, CodecScratch* scratch) {
  const BatchView batch = TRY(BatchView::parse(bytes));
  RecordWalk records = TRY(RecordWalk::open(batch, limits, scratch));
  const Codec codec = *batch.codec();
  if (records.is_in_pieces()) {
    const KeptRecords chosen = TRY(choose_records(std::move(records), stays));
    if (chosen.count == 0) return Slice();
    if (chosen.count == batch.record_count()) return bytes;
    return with_payload(batch, codec, chosen.count,
                        TRY(compress_kept(batch, codec, chosen, limits)));
  }
  ByteReader stored(records.payload());
  ByteWriter kept;
  int32_t count = 0;
  while (const auto record = TRY(records.next())) {
    const ByteView body = stored.bytes(static_cast<size_t>(read_varint32(stored)));
    if (!stays(*record)) continue;
    write_varint(kept, record->length);
    kept.bytes(body);
    ++count;
  }
  if (count == 0) return Slice();
  if (count == batch.record_count()) return bytes;
  if (codec == Codec::kNone) return with_payload(batch, codec, count, kept.view());
  // Records that do not shrink grow a little.
  CodecLimits packing = limits;
  packing.max_bytes = 2 * kept.size() + kCodecPiece;
  const Slice packed = kept.size() <= kCodecPiece
                           ? compress(codec, kept.view(), {}, scratch)
                           : TRY(compress_within(codec, kept.view(), packing));
  return with_payload(batch, codec, count, packed);
}

Result<Slice> cut_records(const BatchView& batch, Offset end,
                          const std::function<bool(Offset)>& stays) {
  CHECK(batch.codec() == Codec::kNone, "only an uncompressed batch is cut");
  ByteReader stored(batch.payload());
  ByteWriter kept;
  int32_t count = 0;
  while (stored.left() > 0) {
    const ByteView rest = batch.payload().last(stored.left());
    ByteReader body(stored.bytes(static_cast<size_t>(read_varint32(stored))));
    (void)body.u8();            // The attributes.
    (void)read_varint64(body);  // The timestamp.
    const int32_t delta = read_varint32(body);
    if (!body.ok() || delta < 0 || delta > batch.last_offset_delta())
      return fail(Errc::kCorrupt, "a record of the batch is malformed");
    if (batch.base_offset() + delta >= end) break;
    if (!stays(batch.base_offset() + delta)) continue;
    kept.bytes(rest.first(rest.size() - stored.left()));
    ++count;
  }
  return count == 0 ? Slice() : with_payload(batch, Codec::kNone, count, kept.view());
}

}  // namespace taffrail
