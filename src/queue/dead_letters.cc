#include "queue/dead_letters.h"

#include "queue/headers.h"

namespace taffrail::queue {
namespace {

/// Upper bounds of the varints around a record and around a header.
constexpr ByteCount kLetterOverhead = 32;
constexpr ByteCount kLetterHeaderOverhead = 10;
/// A header takes far more memory here than in its record. The topic's limit allows for more.
constexpr size_t kLetterHeadersMax = 100'000;

ByteCount size_or_zero(const std::optional<ByteView>& bytes) { return bytes ? bytes->size() : 0; }

}  // namespace

DeadLetterBatch::Fit DeadLetterBatch::try_add(const RecordView& record, const Status& status,
                                              std::string_view omitted) {
  if (compressed_) return Fit::kBatchIsFull;
  // The topic may force a codec, under which records that do not shrink grow a little.
  const ByteCount limit = options_.bytes_max - options_.bytes_max / 64;
  ByteCount size = kLetterOverhead + size_or_zero(record.key) + size_or_zero(record.value);
  std::vector<RecordHeader> headers;
  const auto add_header = [&](ByteView name, std::optional<ByteView> value) {
    headers.push_back({name, value});
    size += kLetterHeaderOverhead + name.size() + size_or_zero(value);
  };
  // A record that was redriven may still have the headers of its earlier letter.
  HeaderWalk own = record.headers;
  while (const auto header = own.next()) {
    if (size > limit && headers.size() >= kLetterHeadersMax)
      return builder_.empty() ? Fit::kTooLarge : Fit::kBatchIsFull;
    if (const std::string_view name = as_text(header->key);
        !name.starts_with(kDeadLetterPrefix) && name != kOmittedHeader)
      add_header(header->key, header->value);
  }
  const std::string partition = std::to_string(options_.partition);
  const std::string offset = std::to_string(record.offset.value);
  const std::string deliveries = std::to_string(status.deliveries);
  const std::string_view message = status.reason == Reason::kRejected ? "Offset rejected by client."
                                   : status.reason == Reason::kGap
                                       ? "Offset acknowledged as a gap by client."
                                       : "Offset delivery count exceeded the threshold.";
  const std::pair<std::string_view, std::string_view> of_kafka[] = {
      {kDeadTopicHeader, options_.topic},  {kDeadPartitionHeader, partition},
      {kDeadOffsetHeader, offset},         {kDeadGroupHeader, options_.group},
      {kDeadDeliveriesHeader, deliveries}, {kDeadMessageHeader, message}};
  for (const auto& [name, value] : of_kafka) add_header(as_bytes(name), as_bytes(value));
  if (!omitted.empty()) add_header(as_bytes(kOmittedHeader), as_bytes(omitted));

  if (!builder_.empty() && (builder_.record_count() >= kLettersMax ||
                            builder_.size_bytes() + size > std::min(limit, kUsualBytesMax)))
    return Fit::kBatchIsFull;
  if (builder_.size_bytes() + size <= limit) {
    builder_.add(options_.now_ms, record.key, record.value, headers);
  } else {
    BatchBuilder alone({.codec = Codec::kZstd, .only_if_smaller = true});
    alone.add(options_.now_ms, record.key, record.value, headers);
    Slice batch = alone.finish();
    if (batch.size() > options_.bytes_max) return Fit::kTooLarge;
    compressed_ = std::move(batch);
  }
  if (!offsets_.empty() && offsets_.back().end == record.offset)
    ++offsets_.back().end;
  else
    offsets_.push_back({record.offset, record.offset + 1});
  return Fit::kAdded;
}

DeadLetterBatch::Fit DeadLetterBatch::add(Offset offset, const Status& status,
                                          std::string_view omitted) {
  RecordView nothing;
  nothing.offset = offset;
  return try_add(nothing, status, omitted);
}

}  // namespace taffrail::queue
