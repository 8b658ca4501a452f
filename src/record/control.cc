#include "record/control.h"

#include "base/crc32c.h"
#include "record/builder.h"

namespace taffrail {
namespace {

constexpr int16_t kVersion = 0;
enum ControlType : int16_t { kAbort = 0, kCommit = 1 };

}  // namespace

Slice make_end_marker(const EndMarker& marker, int64_t timestamp_ms) {
  ByteWriter key;
  key.i16(kVersion);
  key.i16(marker.commit ? kCommit : kAbort);
  ByteWriter value;
  value.i16(kVersion);
  value.i32(marker.coordinator_epoch);
  BatchBuilder builder({.producer_id = marker.producer,
                        .producer_epoch = marker.epoch,
                        .transactional = true,
                        .control = true});
  builder.add(timestamp_ms, key.view(), value.view());
  return builder.finish();
}

std::optional<EndMarker> read_end_marker(const BatchView& batch) {
  if (!batch.is_control() || !batch.is_transactional() || !batch.has_producer())
    return std::nullopt;
  Result<RecordWalk> records = RecordWalk::open(batch);
  if (!records) return std::nullopt;
  const Result<std::optional<RecordView>> record = records->next();
  if (!record || !*record || !(*record)->key || !(*record)->value) return std::nullopt;
  ByteReader key(*(*record)->key);
  (void)key.i16();
  const int16_t type = key.i16();
  ByteReader value(*(*record)->value);
  (void)value.i16();
  const int32_t coordinator_epoch = value.i32();
  // Later versions may add to both.
  if (!key.ok() || !value.ok() || (type != kAbort && type != kCommit)) return std::nullopt;
  return EndMarker{batch.producer_id(), batch.producer_epoch(), type == kCommit, coordinator_epoch};
}

Slice without_transaction(const BatchView& batch) {
  ByteWriter head;
  head.u16(static_cast<uint16_t>(batch.attributes() & ~BatchAttributes::kTransactional));
  const ByteView rest = batch.bytes().subspan(BatchLayout::kLastOffsetDelta);
  ByteWriter out;
  out.bytes(batch.bytes().first(BatchLayout::kCrc));
  out.u32(crc32c(rest, crc32c(head.view())));
  out.bytes(head.view());
  out.bytes(rest);
  return Slice(out.view());
}

}  // namespace taffrail
