#include "record/recompress.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/varint.h"

namespace taffrail {
namespace {

Slice with_payload(const BatchView& batch, Codec codec, int32_t record_count, ByteView payload) {
  const ByteView header = batch.bytes().first(BatchLayout::kRecords);
  ByteWriter out;
  out.reserve(header.size() + payload.size());
  out.bytes(header.first(BatchLayout::kLength));
  out.u32(
      static_cast<uint32_t>(BatchLayout::kHeaderSize - BatchLayout::kLogOverhead + payload.size()));
  out.bytes(header.subspan(BatchLayout::kLeaderEpoch,
                           BatchLayout::kAttributes - BatchLayout::kLeaderEpoch));
  out.u16(static_cast<uint16_t>((batch.attributes() & ~BatchAttributes::kCodecMask) |
                                static_cast<uint16_t>(codec)));
  out.bytes(header.subspan(BatchLayout::kLastOffsetDelta));
  out.patch_u32(BatchLayout::kRecordCount, static_cast<uint32_t>(record_count));
  out.bytes(payload);
  out.patch_u32(BatchLayout::kCrc, crc32c(out.view().subspan(BatchLayout::kAttributes)));
  return Slice(out.view());
}

}  // namespace

Result<Slice> recompress(const BatchView& batch, Codec codec, const CodecLimits& limits) {
  const auto present = batch.codec();
  if (!present) return fail(Errc::kUnsupported, "the batch names a codec that does not exist");
  const Slice records = TRY(decompress(*present, batch.payload(), limits));
  const Slice payload = TRY(compress_within(codec, records, limits));
  return with_payload(batch, codec, batch.record_count(), payload);
}

Result<Slice> filter_records(const Slice& bytes,
                             const std::function<bool(const RecordView&)>& stays,
                             const CodecLimits& limits, CodecScratch* scratch) {
  const BatchView batch = TRY(BatchView::parse(bytes));
  RecordWalk records = TRY(RecordWalk::open(batch, limits, scratch));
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
  const Codec codec = *batch.codec();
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
