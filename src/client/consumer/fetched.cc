#include "client/consumer/fetched.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "record/batch.h"
#include "record/record_stream.h"
#include "record/records.h"

namespace taffrail::client {
namespace {

constexpr int16_t kAbortMarker = 0;
/// A batch with more bytes of records is decompressed in pieces.
constexpr size_t kWholeBatchBytesMax = 16 << 20;
/// The same for a reader with an account, which shares its thread with other users.
constexpr size_t kSharedWholeBytesMax = 1280 << 10;
// Fixed sizes, so that a simulated run is the same with every standard library.
constexpr size_t kHeldPerRecord = 128;
constexpr size_t kHeldPerHeader = 72;

// Whether a control batch holds an abort marker; its key is version and type (KIP-98).
Result<bool> aborts(const BatchView& batch) {
  RecordWalk records = TRY(RecordWalk::open(batch));
  const auto record = TRY(records.next());
  if (!record || !record->key) return false;
  ByteReader key(*record->key);
  key.i16();
  const int16_t type = key.i16();
  return key.ok() && type == kAbortMarker;
}

// The headers have not been checked yet, so their counts are also bounded by the sizes.
size_t expected_count(ByteView bytes, size_t held_bytes_max) {
  size_t count = 0;
  BatchWalk walk(bytes);
  for (auto batch = walk.next(); batch && *batch; batch = walk.next())
    count += static_cast<size_t>(std::max((*batch)->record_count(), 0));
  return std::min(count, std::min(bytes.size(), held_bytes_max) / sizeof(ConsumedRecord));
}

class Reader {
 public:
  Reader(Offset from, Offset end, std::span<const AbortedRange> aborted, CodecScratch* scratch,
         size_t bytes_max, MemoryAccount* memory)
      : from_(from),
        end_(end),
        not_begun_(aborted),
        scratch_(scratch),
        memory_(memory),
        bytes_left_(std::clamp<size_t>(bytes_max, 1, kFetchedBytesMax)),
        out_{.records = {}, .next = from} {}

  Result<> take(const BatchView& batch) {
    if (!batch.check_crc()) return fail(Errc::kCorrupt, "its checksum is wrong");
    for (; !not_begun_.empty() && not_begun_.front().first <= batch.last_offset();
         not_begun_ = not_begun_.subspan(1))
      aborting_.insert(not_begun_.front().producer);
    Offset next = batch.next_offset();
    if (batch.is_control()) {
      if (TRY(aborts(batch))) aborting_.erase(batch.producer_id());
    } else if (!batch.is_transactional() || !aborting_.contains(batch.producer_id())) {
      // All of a batch or nothing: a reader that stops in the middle of a bad one would show its
      // first records again and again.
      const size_t count_before = out_.records.size();
      const Result<Offset> read = read_batch(batch);
      if (!read) out_.records.resize(count_before);
      next = TRY(read);
    }
    out_.next = next;
    out_.leader_epoch = batch.leader_epoch();
    return {};
  }
  Fetched& out() { return out_; }
  bool is_full() const { return stops_before(out_.next); }

 private:
  // Returns the offset at which reading goes on.
  Result<Offset> read_batch(const BatchView& batch) {
    if (scratch_ != nullptr)
      if (auto begun = scratch_->unfinished().take(batch, from_))
        return read_in_pieces(batch, std::move(begun));
    // A codec's context is not charged, so a reader with an account keeps none between its calls.
    if (memory_ != nullptr && !contexts_ && batch.codec() == Codec::kZstd) contexts_.emplace();
    Result<RecordWalk> walk = RecordWalk::open(
        batch, {.max_bytes = memory_ != nullptr ? kSharedWholeBytesMax : kWholeBatchBytesMax},
        contexts_ ? &*contexts_ : scratch_);
    if (!walk && walk.error().code == Errc::kTooLarge)
      return read_in_pieces(batch, begin_stream(batch));
    if (!walk) return std::unexpected(walk.error());
    for (;;) {
      // TRY would copy the record.
      const Result<std::optional<RecordView>> next = walk->next();
      if (!next) return std::unexpected(next.error());
      const std::optional<RecordView>& record = *next;
      if (!record) return batch.next_offset();
      if (record->offset < from_) continue;
      if (stops_before(record->offset)) return record->offset;
      if (const Result<> added = append(batch, *record, 0); !added)
        return stop_at(record->offset, added.error());
    }
  }

  std::unique_ptr<RecordStream> begin_stream(const BatchView& batch) {
    const auto may_hold = [charge = std::make_shared<MemoryCharge>(memory_)](size_t bytes) {
      return charge->resize(bytes);
    };
    if (scratch_ != nullptr) return scratch_->unfinished().begin(batch, may_hold);
    return std::make_unique<RecordStream>(batch, CodecLimits{.may_hold = may_hold});
  }

  Result<Offset> read_in_pieces(const BatchView& batch, std::unique_ptr<RecordStream> stream) {
    for (;;) {
      const auto found = stream->seek(from_);
      // The memory may be in use by the records that were just read.
      if (!found && found.error().cause == Cause::kMemoryLimit && !out_.records.empty() &&
          out_.records.back().offset >= batch.base_offset())
        return stop_at(out_.records.back().offset + 1, found.error());
      // The limits of a codec keep every later record of the batch from being read too.
      if (!found && found.error().code == Errc::kTooLarge)
        return fail(Errc::kUnsupported, found.error());
      const std::optional<RecordStream::Head> head = TRY(found);
      if (!head) return batch.next_offset();
      if (stops_before(head->offset) || head->size_bytes > kReadRecordBytesMax) {
        if (scratch_ != nullptr) scratch_->unfinished().keep(std::move(stream));
        if (stops_before(head->offset)) return head->offset;
        return stop_at(head->offset, beyond_limit(head->size_bytes, "bytes", kReadRecordBytesMax));
      }
      const Result<RecordView> record = stream->read();
      if (!record && record.error().code == Errc::kCorrupt) return std::unexpected(record.error());
      const Result<> added =
          record ? append(batch, *record, stream->held_bytes()) : std::unexpected(record.error());
      if (!added) return stop_at(head->offset, added.error());
    }
  }

  static Error beyond_limit(size_t count, std::string_view unit, size_t limit) {
    return {Errc::kTooLarge, fmt::format("has {} {}, and the limit is {}", count, unit, limit)};
  }

  // Ends the reading before a record that cannot be held, which is an error only at `from_`.
  Result<Offset> stop_at(Offset offset, Error why) {
    bytes_left_ = 0;
    if (offset != from_) return offset;
    why.message =
        fmt::format("the record at offset {} {}{}", offset.value,
                    why.cause == Cause::kMemoryLimit ? "does not fit: " : "", why.message);
    if (why.code == Errc::kTooLarge)
      why.message += fmt::format("; to pass it, read from offset {}", offset.value + 1);
    return std::unexpected(std::move(why));
  }

  bool stops_before(Offset offset) const { return bytes_left_ == 0 || offset >= end_; }

  void pause() {
    if (scratch_ != nullptr) scratch_->unfinished().pause();
  }

  std::string copy_of(ByteView bytes) {
    if (bytes.size() <= kSharedWholeBytesMax) [[likely]]
      return std::string(as_text(bytes));
    return copy_with_pauses(bytes);
  }

  [[gnu::noinline]] std::string copy_with_pauses(ByteView bytes) {
    std::string copy;
    copy.reserve(bytes.size());
    for (; copy.size() < bytes.size(); pause())
      copy += as_text(bytes).substr(copy.size(), kCodecPiece);
    return copy;
  }

  Result<> append(const BatchView& batch, const RecordView& record, size_t stream_bytes) {
    const auto header_count = static_cast<size_t>(record.headers.left());
    if (header_count > kReadHeadersMax)
      return std::unexpected(beyond_limit(header_count, "headers", kReadHeadersMax));
    MemoryCharge charge(memory_);
    const size_t size =
        kHeldPerRecord + static_cast<size_t>(record.length) + header_count * kHeldPerHeader;
    if (memory_ != nullptr)
      if (Result<> granted = charge.resize(size); !granted) {
        TRY(check_fits_alone(memory_, size + stream_bytes + batch.size_bytes()));
        return granted;
      }
    ConsumedRecord& r = out_.records.emplace_back();
    r.memory = std::move(charge);
    r.headers.reserve(header_count);
    r.offset = record.offset;
    r.timestamp_ms = record.timestamp;
    if (record.key) r.key.emplace(copy_of(*record.key));
    if (record.value) r.value.emplace(copy_of(*record.value));
    for (HeaderWalk headers = record.headers; const auto h = headers.next();) {
      r.headers.push_back(
          {copy_of(h->key), h->value ? std::optional(copy_of(*h->value)) : std::nullopt});
      if (stream_bytes > 0 && r.headers.size() % (kCodecPiece / kHeldPerHeader) == 0) pause();
    }
    r.leader_epoch = batch.leader_epoch();
    r.log_append_time = batch.timestamp_type() == TimestampType::kLogAppendTime;
    bytes_left_ -= std::min(bytes_left_, held_bytes(r));
    return {};
  }

  Offset from_;
  Offset end_;
  std::span<const AbortedRange> not_begun_;
  CodecScratch* scratch_;
  MemoryAccount* memory_;
  std::optional<CodecScratch> contexts_;
  size_t bytes_left_;
  std::set<ProducerId> aborting_;
  Fetched out_;
};

}  // namespace

size_t held_bytes(const ConsumedRecord& record) {
  size_t bytes = kHeldPerRecord;
  if (record.key) bytes += record.key->size();
  if (record.value) bytes += record.value->size();
  for (const Header& h : record.headers)
    bytes += kHeldPerHeader + h.key.size() + (h.value ? h.value->size() : 0);
  return bytes;
}

Result<Fetched> read_fetched(ByteView bytes, Offset from, std::span<const AbortedRange> aborted,
                             CodecScratch* scratch, size_t held_bytes_max, Offset end,
                             MemoryAccount* memory) {
  // Apache Kafka lists aborted transactions in the order in which they ended.
  std::vector<AbortedRange> sorted(aborted.begin(), aborted.end());
  std::ranges::sort(sorted, {}, &AbortedRange::first);
  Reader reader(from, end, sorted, scratch, held_bytes_max, memory);
  const size_t span = static_cast<size_t>(end.value) - static_cast<size_t>(from.value);
  reader.out().records.reserve(std::min(expected_count(bytes, held_bytes_max), span));
  BatchWalk walk(bytes);
  for (;;) {
    const auto batch = walk.next();
    const Offset at = reader.out().next;
    std::optional<Error> damage;
    if (!batch) {
      damage = batch.error();
    } else if (!*batch) {
      return std::move(reader.out());
    } else if ((*batch)->next_offset() > at) {
      const Result<> taken = reader.take(**batch);
      if (!taken) damage = taken.error();
    }
    if (!damage && reader.is_full()) return std::move(reader.out());
    if (!damage) continue;
    if (at > from) return std::move(reader.out());
    // The reader must not wait for the memory of its own streams.
    if (damage->code == Errc::kBusy && scratch != nullptr) scratch->unfinished().clear();
    if (damage->code == Errc::kTooLarge || damage->code == Errc::kBusy)
      return std::unexpected(*damage);
    return fail(*damage, fmt::format("the batch at offset {}", at.value));
  }
}

}  // namespace taffrail::client
