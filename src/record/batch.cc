#include "record/batch.h"

#include <fmt/core.h>

#include "base/check.h"
#include "base/crc32c.h"

namespace taffrail {
namespace {

// Shortest body that a length may claim: what the format has before its first payload byte.
constexpr int32_t kMinLengthV0 = 14;
constexpr int32_t kMinLengthV2 = BatchLayout::kHeaderSize - BatchLayout::kLogOverhead;

uint32_t crc_of(ByteView batch) { return crc32c(batch.subspan(BatchLayout::kAttributes)); }

bool has_valid_offsets(const BatchView& batch) {
  const int64_t delta = batch.last_offset_delta();
  int64_t next = 0;
  return delta >= 0 && !__builtin_add_overflow(batch.base_offset().value, delta + 1, &next);
}

template <class T>
void put(MutableBytes batch, size_t at, T v) {
  CHECK(batch.size() >= BatchLayout::kHeaderSize);
  if constexpr (sizeof(T) == 2) v = static_cast<T>(__builtin_bswap16(static_cast<uint16_t>(v)));
  if constexpr (sizeof(T) == 4) v = static_cast<T>(__builtin_bswap32(static_cast<uint32_t>(v)));
  if constexpr (sizeof(T) == 8) v = static_cast<T>(__builtin_bswap64(static_cast<uint64_t>(v)));
  std::memcpy(batch.data() + at, &v, sizeof(T));
}

}  // namespace

std::string_view timestamp_type_name(TimestampType type) {
  return type == TimestampType::kCreateTime ? "CreateTime" : "LogAppendTime";
}

std::optional<BatchView> BatchView::of(ByteView bytes) {
  if (bytes.size() < BatchLayout::kHeaderSize) return std::nullopt;
  const BatchView view(bytes);
  const int32_t length = view.get<int32_t>(BatchLayout::kLength);
  const size_t size = BatchLayout::kLogOverhead + static_cast<size_t>(length);
  if (length < kMinLengthV2 || view.get<int8_t>(BatchLayout::kMagic) != 2 || bytes.size() < size ||
      !has_valid_offsets(view) || view.record_count() < 0)
    return std::nullopt;
  return BatchView(bytes.first(size));
}

Result<BatchView> BatchView::parse(ByteView bytes) {
  if (const std::optional<BatchView> view = of(bytes)) return *view;
  return BatchView(bytes).explain();
}

[[gnu::cold]] std::unexpected<Error> BatchView::explain() const {
  if (bytes_.size() < BatchLayout::kLogOverhead)
    return fail(Errc::kOutOfRange,
                fmt::format("the batch is truncated: it has only {} bytes", bytes_.size()));
  const int32_t length = get<int32_t>(BatchLayout::kLength);
  if (length < kMinLengthV0)
    return fail(Errc::kCorrupt, fmt::format("the batch has the invalid length {}", length));

  // All three formats have their magic byte here, and the length before it covers that byte.
  const size_t size = BatchLayout::kLogOverhead + static_cast<size_t>(length);
  if (bytes_.size() > BatchLayout::kMagic) {
    const int8_t magic = get<int8_t>(BatchLayout::kMagic);
    if (magic == 0 || magic == 1)
      return fail(Errc::kUnsupported, fmt::format("message format v{}", magic));
    if (magic != 2)
      return fail(Errc::kCorrupt, fmt::format("the batch has the unknown magic byte {}", magic));
    if (length < kMinLengthV2)
      return fail(Errc::kCorrupt, fmt::format("the batch has the invalid length {}", length));
  }
  if (bytes_.size() < size)
    return fail(Errc::kOutOfRange, fmt::format("the batch is truncated: it has {} of its {} bytes",
                                               bytes_.size(), size));
  if (!has_valid_offsets(*this))
    return fail(Errc::kCorrupt,
                fmt::format("the batch has invalid offsets: base offset {}, last offset delta {}",
                            base_offset().value, last_offset_delta()));
  return fail(Errc::kCorrupt,
              fmt::format("the batch has the invalid record count {}", record_count()));
}

BatchHeader BatchView::header() const {
  return {.base_offset = base_offset().value,
          .length = get<int32_t>(BatchLayout::kLength),
          .leader_epoch = leader_epoch(),
          .magic = get<int8_t>(BatchLayout::kMagic),
          .crc = crc(),
          .attributes = attributes(),
          .last_offset_delta = last_offset_delta(),
          .base_timestamp = base_timestamp(),
          .max_timestamp = max_timestamp(),
          .producer_id = producer_id().value,
          .producer_epoch = producer_epoch().value,
          .base_sequence = base_sequence().value,
          .record_count = record_count()};
}

bool BatchView::check_crc() const { return crc() == crc_of(bytes_); }

uint32_t BatchView::crc_of_all() const {
  return crc32c_combine(crc32c(bytes_.first(BatchLayout::kAttributes)), crc(),
                        static_cast<uint32_t>(bytes_.size() - BatchLayout::kAttributes));
}

std::optional<int64_t> BatchView::delete_horizon_ms() const {
  if (!has(BatchAttributes::kDeleteHorizon)) return {};
  return base_timestamp();
}

Sequence BatchView::last_sequence() const {
  const Sequence base = base_sequence();
  return base.value < 0 ? kNoSequence : increment(base, last_offset_delta());
}

Result<std::optional<BatchView>> BatchWalk::next() {
  auto batch = BatchView::parse(rest_);
  if (!batch) {
    if (batch.error().code == Errc::kOutOfRange) return std::nullopt;
    return fail(batch.error(), fmt::format("at byte {}", position_));
  }
  position_ += batch->size_bytes();
  rest_ = rest_.subspan(batch->size_bytes());
  return *batch;
}

void set_base_offset(MutableBytes batch, Offset offset) {
  put(batch, BatchLayout::kBaseOffset, offset.value);
}

void set_leader_epoch(MutableBytes batch, int32_t epoch) {
  put(batch, BatchLayout::kLeaderEpoch, epoch);
}

void set_max_timestamp(MutableBytes batch, int64_t timestamp_ms) {
  const auto view = BatchView::parse(batch);
  CHECK(view.has_value() && view->size_bytes() == batch.size(), "one whole batch");
  put(batch, BatchLayout::kMaxTimestamp, timestamp_ms);
  put(batch, BatchLayout::kCrc, crc_of(batch));
}

void set_log_append_time(MutableBytes batch, int64_t timestamp_ms) {
  const auto view = BatchView::parse(batch);
  CHECK(view.has_value() && view->size_bytes() == batch.size(), "one whole batch");
  const auto attributes =
      static_cast<uint16_t>(view->attributes() | BatchAttributes::kLogAppendTime);
  put(batch, BatchLayout::kAttributes, attributes);
  put(batch, BatchLayout::kMaxTimestamp, timestamp_ms);
  put(batch, BatchLayout::kCrc, crc_of(batch));
}

}  // namespace taffrail
