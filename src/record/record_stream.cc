#include "record/record_stream.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/varint.h"

namespace taffrail {

RecordStream::RecordStream(const BatchView& batch, std::function<void()> pause)
    : bytes_(batch.bytes()), batch_(*BatchView::parse(bytes_)) {
  constexpr size_t kPiecesPerTurn = 16;
  if (pause)
    limits_.keep_going = [call = std::move(pause), count = size_t{0}]() mutable {
      if (++count % kPiecesPerTurn == 0) call();
      return true;
    };
  pieces_.begin(batch_.codec().value_or(Codec::kNone), batch_.payload(), limits_);
}

bool RecordStream::can_seek(const BatchView& batch, Offset from) const {
  return batch_.base_offset() + passed_delta_ < from && equal(batch.bytes(), bytes_);
}

Result<bool> RecordStream::has_bytes() {
  if (!piece_.empty()) return true;
  Result<ByteView> next = pieces_.next();
  if (!next && next.error().code == Errc::kTooLarge) return fail(Errc::kUnsupported, next.error());
  piece_ = TRY(std::move(next));
  return !piece_.empty();
}

Result<> RecordStream::take(size_t count, std::string* to) {
  while (count > 0) {
    if (!TRY(has_bytes()))
      return fail(Errc::kCorrupt, fmt::format("record {} is truncated", passed_));
    const size_t part = std::min(count, piece_.size());
    if (to != nullptr) to->append(as_text(piece_.first(part)));
    piece_ = piece_.subspan(part);
    count -= part;
  }
  return {};
}

Result<> RecordStream::read_head() {
  constexpr size_t kLengthBytesMax = 5;
  constexpr size_t kHeadBytesMax = 1 + 10 + 5;  // A record begins with attributes and two deltas.
  std::string length_bytes;
  do {
    TRY(take(1, &length_bytes));
  } while ((length_bytes.back() & 0x80) != 0 && length_bytes.size() < kLengthBytesMax);
  ByteReader length(as_bytes(length_bytes));
  const auto size = static_cast<size_t>(std::max(read_varint32(length), 0));

  record_.clear();
  if (record_.capacity() > kCodecPiece) record_.shrink_to_fit();
  TRY(take(std::min(size, kHeadBytesMax), &record_));
  ByteReader head(as_bytes(record_));
  head.i8();
  read_varint64(head);
  const int32_t delta = read_varint32(head);
  if (!head.ok() || delta <= passed_delta_ || delta > batch_.last_offset_delta())
    return fail(Errc::kCorrupt, fmt::format("record {} has an invalid length or offset", passed_));
  head_ = {batch_.base_offset() + delta, size};
  return {};
}

Result<> RecordStream::finish_record(std::string* to) {
  CHECK(head_.has_value());
  if (to != nullptr) to->reserve(head_->size_bytes);
  TRY(take(head_->size_bytes - record_.size(), to));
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
  return parse_record(batch_, as_bytes(record_), previous_delta);
}

std::unique_ptr<RecordStream> UnfinishedStreams::begin(const BatchView& batch) {
  return std::make_unique<RecordStream>(batch, [this] {
    if (pause_) pause_();
  });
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
