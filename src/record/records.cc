#include "record/records.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/varint.h"
#include "record/record_stream.h"

namespace taffrail {
namespace {

// The smallest record: a length of 6, then attributes, two deltas, two null lengths, no headers.
constexpr size_t kMinRecordSize = 7;

// Null is -1; any other negative length is damage.
std::optional<ByteView> read_nullable(ByteReader& in, bool& ok) {
  const int32_t size = read_varint32(in);
  if (size == -1) return {};
  if (size < 0) {
    ok = false;
    return {};
  }
  return in.bytes(static_cast<size_t>(size));
}

RecordHeader read_header(ByteReader& in, bool& ok) {
  const int32_t key_size = read_varint32(in);
  if (key_size < 0) ok = false;
  const ByteView key = in.bytes(ok ? static_cast<size_t>(key_size) : 0);
  return {key, read_nullable(in, ok)};
}

// Counts and timestamps come from outside: sums that leave 64 bits wrap instead of being undefined.
int64_t wrapping_add(int64_t a, int64_t b) {
  return static_cast<int64_t>(static_cast<uint64_t>(a) + static_cast<uint64_t>(b));
}

// Takes its numbers by value, so that the caller's loop keeps them in registers.
[[gnu::noinline, gnu::cold]] std::unexpected<Error> bad_lengths(const char* format, int64_t a,
                                                                int64_t b, int64_t c = 0) {
  return fail(Errc::kCorrupt, fmt::format(fmt::runtime(format), a, b, c));
}

// The longest forms of a record's length, attributes, timestamp delta and offset delta.
constexpr ptrdiff_t kRecordHeadMax = 5 + 1 + 10 + 5;

// Reads a varint without undoing its zigzag. All the bytes of its longest form must be readable.
// Returns false if it does not end within them.
template <class T>
bool take_zigzag(const uint8_t*& at, T& value) {
  value = *at++;
  if (value < 0x80) return true;
#pragma GCC unroll 9
  for (unsigned shift = 7; shift < 8 * sizeof(T); shift += 7) {
    const T group = *at++;
    value += (group - 1) << shift;  // The subtraction clears the previous group's top bit.
    if (group < 0x80) [[likely]]
      return true;
  }
  return false;
}

}  // namespace

std::optional<RecordHeader> HeaderWalk::next() {
  if (left_ == 0) return {};
  --left_;
  bool ok = true;
  return read_header(reader_, ok);
}

RecordWalk::RecordWalk(const BatchView& batch, Slice owned, CodecLimits limits)
    : batch_(batch),
      owned_(std::move(owned)),
      payload_(batch.codec() == Codec::kNone ? batch.payload() : owned_.view()),
      reader_(payload_),
      limits_(std::move(limits)),
      rested_at_(payload_.size()) {}

RecordWalk::RecordWalk(RecordWalk&&) noexcept = default;
RecordWalk& RecordWalk::operator=(RecordWalk&&) noexcept = default;
RecordWalk::~RecordWalk() = default;

Result<RecordWalk> RecordWalk::open(const BatchView& batch, const CodecLimits& limits,
                                    CodecScratch* scratch) {
  const std::optional<Codec> codec = batch.codec();
  if (!codec)
    return fail(Errc::kUnsupported,
                fmt::format("the batch's attributes {} name an unknown compression codec",
                            batch.attributes()));
  Decompressed records{batch.payload().size(), Slice()};
  // Compaction leaves batches without any record, whose payload is empty rather than a stream.
  const bool empty = batch.record_count() == 0 && batch.payload().empty();
  if (*codec != Codec::kNone && !empty)
    records = TRY(decompress_or_measure(*codec, batch.payload(), limits, scratch));
  if (static_cast<size_t>(batch.record_count()) > records.size_bytes / kMinRecordSize)
    return fail(Errc::kCorrupt, fmt::format("{} records cannot fit in {} bytes",
                                            batch.record_count(), records.size_bytes));
  RecordWalk walk(batch, records.whole.value_or(Slice()), limits);
  if (!records.whole) walk.stream_ = std::make_unique<RecordStream>(batch, limits);
  return walk;
}

void RecordWalk::rewind() {
  if (stream_) stream_ = std::make_unique<RecordStream>(batch_, limits_);
  reader_ = ByteReader(payload_);
  rested_at_ = payload_.size();
  read_ = 0;
  last_delta_ = -1;
}

[[gnu::noinline]] Result<std::optional<RecordView>> RecordWalk::next_in_pieces() {
  if (!TRY(stream_->seek(batch_.base_offset()))) return std::nullopt;
  return TRY(stream_->read_or_cut());
}

[[gnu::flatten]] Result<std::optional<RecordView>> RecordWalk::next() {
  if (stream_) [[unlikely]]
    return next_in_pieces();
  if (read_ == batch_.record_count()) {
    if (reader_.left() != 0)
      return fail(Errc::kCorrupt,
                  fmt::format("{} unexpected bytes after record {}", reader_.left(), read_));
    return std::nullopt;
  }
  if (limits_.keep_going && reader_.left() + kCodecPiece < rested_at_) {
    rested_at_ = reader_.left();
    if (!limits_.keep_going()) return fail(Errc::kCancelled);
  }
  const int32_t length = read_varint32(reader_);
  if (!reader_.ok() || length < 0 || static_cast<size_t>(length) > reader_.left())
    return fail(Errc::kCorrupt, fmt::format("record {}: invalid length {}", read_, length));
  auto record =
      parse_record(batch_, reader_.bytes(static_cast<size_t>(length)), last_delta_, limits_);
  if (!record) return fail(record.error(), fmt::format("record {}", read_));
  last_delta_ = record->offset_delta;
  ++read_;
  return *record;
}

Result<RecordView> parse_record(const BatchView& batch, ByteView bytes, int32_t previous_delta,
                                const CodecLimits& limits) {
  constexpr int32_t kHeadersPerPause = 16 << 10;
  ByteReader body(bytes);
  RecordView r;
  r.length = static_cast<int32_t>(bytes.size());
  r.attributes = body.i8();
  r.timestamp_delta = read_varint64(body);
  r.offset_delta = read_varint32(body);
  bool ok = true;
  r.key = read_nullable(body, ok);
  r.value = read_nullable(body, ok);
  const int32_t header_count = read_varint32(body);
  if (!ok || !body.ok() || header_count < 0) return fail(Errc::kCorrupt, "the record is malformed");

  // Validate the headers now, so that later iteration cannot fail.
  const size_t headers_size = body.left();
  const ByteView headers = ByteReader(body).bytes(headers_size);
  for (int32_t i = 0; i < header_count && ok && body.ok(); ++i) {
    read_header(body, ok);
    if ((i + 1) % kHeadersPerPause == 0 && limits.keep_going && !limits.keep_going())
      return fail(Errc::kCancelled);
  }
  if (!ok || !body.done())
    return fail(Errc::kCorrupt, "the headers do not end where the record ends");
  r.headers = HeaderWalk(headers, header_count);

  if (r.offset_delta <= previous_delta || r.offset_delta > batch.last_offset_delta())
    return fail(Errc::kCorrupt,
                fmt::format("offset delta {} must be above the previous delta {}, and at most {}",
                            r.offset_delta, previous_delta, batch.last_offset_delta()));
  r.offset = batch.base_offset() + r.offset_delta;
  r.timestamp = batch.timestamp_type() == TimestampType::kLogAppendTime
                    ? batch.max_timestamp()
                    : wrapping_add(batch.base_timestamp(), r.timestamp_delta);
  return r;
}

// Runs for every produced record, so all that it calls is inlined.
[[gnu::flatten]] Result<int64_t> check_record_lengths(const BatchView& batch) {
  CHECK(batch.codec() == Codec::kNone, "what is compressed has no lengths to be read");
  const uint8_t* at = batch.payload().data();
  const uint8_t* end = at + batch.payload().size();
  // The last bytes are read from a padded copy, so bounds are checked once for each record's head.
  std::array<uint8_t, 2 * kRecordHeadMax> padded{};
  const int64_t base_timestamp = batch.base_timestamp();
  int64_t newest = -1;
  const auto count = static_cast<uint32_t>(batch.record_count());
  for (uint32_t expected = 0; expected != 2 * count; expected += 2) {
    if (const ptrdiff_t left = end - at; left < kRecordHeadMax) [[unlikely]] {
      std::memmove(padded.data(), at, static_cast<size_t>(left));
      at = padded.data();
      end = at + left;
      padded[static_cast<size_t>(left)] = 0;
    }
    uint32_t length = 0;
    if (!take_zigzag(at, length)) return bad_lengths("record {} is malformed", expected / 2, 0);
    if (length % 2 != 0 || ptrdiff_t{length / 2} > end - at)
      return bad_lengths("record {}: invalid length {}, with {} bytes left in the batch",
                         expected / 2, unzigzag(length), std::max<int64_t>(end - at, 0));
    const uint8_t* field = at + 1;
    at += length / 2;
    uint64_t timestamp_delta = 0;
    uint32_t offset_delta = 0;
    if (!take_zigzag(field, timestamp_delta) || !take_zigzag(field, offset_delta) || field > at)
      return bad_lengths("record {} is malformed", expected / 2, 0);
    if (offset_delta != expected)
      return bad_lengths("record {}: unexpected offset delta {}", expected / 2,
                         unzigzag(offset_delta));
    newest = std::max(newest, wrapping_add(base_timestamp, unzigzag(timestamp_delta)));
  }
  if (at != end) return bad_lengths("{} unexpected bytes after record {}", end - at, count);
  return newest;
}

Result<std::optional<TimestampedOffset>> find_by_timestamp(const BatchView& batch,
                                                           int64_t timestamp_ms, Offset from,
                                                           const CodecLimits& limits) {
  if (batch.max_timestamp() < timestamp_ms || batch.last_offset() < from) return std::nullopt;
  RecordWalk records = TRY(RecordWalk::open(batch, limits));
  while (const auto record = TRY(records.next())) {
    if (record->timestamp >= timestamp_ms && record->offset >= from)
      return TimestampedOffset{record->offset, record->timestamp};
  }
  return std::nullopt;
}

Result<std::optional<TimestampedOffset>> find_max_timestamp(const BatchView& batch,
                                                            const CodecLimits& limits) {
  std::optional<TimestampedOffset> best;
  RecordWalk records = TRY(RecordWalk::open(batch, limits));
  while (const auto record = TRY(records.next())) {
    if (!best || record->timestamp > best->timestamp)
      best = TimestampedOffset{record->offset, record->timestamp};
  }
  return best;
}

}  // namespace taffrail
