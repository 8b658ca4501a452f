#include "record/record_stream.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/varint.h"

namespace taffrail {

RecordStream::RecordStream(const BatchView& batch, CodecLimits limits, Slice owned)
    : bytes_(std::move(owned)),
      batch_(batch),
      may_hold_(limits.may_hold),
      limits_(std::move(limits)) {
  if (may_hold_)
    limits_.may_hold = [this](size_t of_codec) {
      return may_hold_(bytes_.size() + of_codec + record_bytes_);
    };
  pieces_.begin(batch_.codec().value_or(Codec::kNone), batch_.payload(), limits_);
}

bool RecordStream::can_seek(const BatchView& batch, Offset from) const {
  return batch_.base_offset() + passed_delta_ < from && equal(batch.bytes(), batch_.bytes());
}

Result<bool> RecordStream::has_bytes() {
  if (!piece_.empty()) return true;
  piece_ = TRY(pieces_.next());
  return !piece_.empty();
}

Result<> RecordStream::hold(size_t record_bytes) {
  if (may_hold_) TRY(may_hold_(bytes_.size() + pieces_.held_bytes() + record_bytes));
  record_bytes_ = record_bytes;
  return {};
}

Result<ByteView> RecordStream::take_some(size_t count) {
  if (count > left_ || !TRY(has_bytes()))
    return fail(Errc::kCorrupt, fmt::format("record {} is truncated", passed_));
  const size_t part = std::min(count, piece_.size());
  left_ -= part;
  return std::exchange(piece_, piece_.subspan(part)).first(part);
}

Result<> RecordStream::take(size_t count, std::string* to) {
  while (count > 0) {
    const ByteView part = TRY(take_some(count));
    if (to != nullptr) to->append(as_text(part));
    count -= part.size();
  }
  return {};
}

Result<ByteReader> RecordStream::take_varint(std::string& to) {
  constexpr size_t kVarintBytesMax = 10;
  const size_t before = to.size();
  do {
    TRY(take(1, &to));
  } while ((to.back() & 0x80) != 0 && to.size() < before + kVarintBytesMax);
  return ByteReader(as_bytes(to).subspan(before));
}

Result<> RecordStream::read_head() {
  record_.clear();
  if (record_.capacity() > kCodecPiece) {
    record_.shrink_to_fit();
    TRY(hold(0));
  }
  left_ = SIZE_MAX;
  ByteReader length = TRY(take_varint(record_));
  const size_t size = left_ = static_cast<size_t>(std::max(read_varint32(length), 0));

  // A record begins with its attributes, and the deltas of its timestamp and its offset.
  record_.clear();
  has_given_head_ = false;
  TRY(take(1, &record_));
  TRY(take_varint(record_));
  ByteReader head = TRY(take_varint(record_));
  const int32_t delta = read_varint32(head);
  if (!head.ok() || delta <= passed_delta_ || delta > batch_.last_offset_delta())
    return fail(Errc::kCorrupt, fmt::format("record {} has an invalid length or offset", passed_));
  head_ = {batch_.base_offset() + delta, size};
  return {};
}

Result<> RecordStream::finish_record(std::string* to) {
  CHECK(head_.has_value());
  if (to != nullptr) {
    TRY(hold(to->size() + left_));
    to->reserve(record_bytes_);
  }
  TRY(take(left_, to));
  passed_delta_ = static_cast<int32_t>(head_->offset - batch_.base_offset());
  ++passed_;
  head_.reset();
  return {};
}

Result<std::optional<RecordStream::Head>> RecordStream::seek(Offset from) {
  while (passed_ < batch_.record_count()) {
    if (!head_) TRY(read_head());
    if (head_->offset >= from) return head_;
    TRY(finish_record(nullptr));
  }
  if (TRY(has_bytes()))
    return fail(Errc::kCorrupt, fmt::format("unexpected bytes after record {}", passed_));
  return std::nullopt;
}

Result<RecordView> RecordStream::read() {
  const int32_t previous_delta = passed_delta_;
  TRY(finish_record(&record_));
  return parse_record(batch_, as_bytes(record_), previous_delta, limits_);
}

Result<RecordView> RecordStream::read_or_cut() {
  constexpr int32_t kValueStartBytes = 64;
  CHECK(head_.has_value());
  const size_t size = head_->size_bytes;
  // The codec's window may still grow while the record is read.
  if (hold(size + size / 4)) return read();
  ByteReader key = TRY(take_varint(record_));
  const auto key_size = static_cast<size_t>(std::max(read_varint32(key), 0));
  TRY(hold(2 * key_size));  // It is moved as the record grows.
  TRY(take(key_size, &record_));
  std::string stored_length;
  ByteReader value = TRY(take_varint(stored_length));
  const int32_t value_size = read_varint32(value);
  if (value_size <= kValueStartBytes) {
    record_ += stored_length;
    return read();
  }
  ByteWriter length;
  write_varint(length, kValueStartBytes);
  record_ += as_text(length.view());
  TRY(take(kValueStartBytes, &record_));
  TRY(take(static_cast<size_t>(value_size - kValueStartBytes), nullptr));
  RecordView record = TRY(read());
  record.length = static_cast<int32_t>(size);
  record.is_value_cut = true;
  return record;
}

Result<ByteView> RecordStream::read_piece() {
  if (!std::exchange(has_given_head_, true)) return as_bytes(record_);
  return left_ == 0 ? ByteView() : take_some(left_);
}

std::unique_ptr<RecordStream> UnfinishedStreams::begin(const BatchView& batch,
                                                       std::function<Result<>(size_t)> may_hold) {
  CodecLimits limits{.may_hold = std::move(may_hold)};
  limits.keep_going = [this] {
    pause();
    return true;
  };
  const Slice copy(batch.bytes());
  return std::make_unique<RecordStream>(*BatchView::parse(copy), std::move(limits), copy);
}

std::unique_ptr<RecordStream> UnfinishedStreams::take(const BatchView& batch, Offset from) {
  const auto found =
      std::ranges::find_if(streams_, [&](const auto& each) { return each->can_seek(batch, from); });
  if (found == streams_.end()) return nullptr;
  std::unique_ptr<RecordStream> stream = std::move(*found);
  streams_.erase(found);
  return stream;
}

void UnfinishedStreams::keep(std::unique_ptr<RecordStream> stream) {
  constexpr size_t kStreamsMax = 8;
  constexpr size_t kStreamsBytesMax = 32 << 20;
  streams_.push_back(std::move(stream));
  size_t held = 0;
  for (const auto& each : streams_) held += each->held_bytes();
  while (streams_.size() > kStreamsMax || held > kStreamsBytesMax) {
    held -= streams_.front()->held_bytes();
    streams_.erase(streams_.begin());
  }
}

}  // namespace taffrail
