#include "record/validate.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/schema_id.h"
#include "record/records.h"
#include "record/scanner.h"
#include "record/subject_ids.h"

namespace taffrail {
namespace {

using Refused = std::unexpected<BatchRefusal>;

[[gnu::cold]] Refused refuse(BatchFault fault, std::string message) {
  return Refused(BatchRefusal{fault, std::move(message), {}});
}

Refused refuse_unread(const Error& why) {
  return Refused(
      BatchRefusal{BatchFault::kInvalidRecord, why.message, {}, why.code == Errc::kCancelled});
}

// Timestamps are a client's: a difference may not fit, and then it is certainly too far.
bool is_before(int64_t timestamp, const ValidateOptions& o) {
  int64_t age = 0;
  return __builtin_sub_overflow(o.now_ms, timestamp, &age) ? timestamp < o.now_ms
                                                           : age > o.before_max_ms;
}
bool is_after(int64_t timestamp, const ValidateOptions& o) {
  int64_t lead = 0;
  return __builtin_sub_overflow(timestamp, o.now_ms, &lead) ? timestamp > o.now_ms
                                                            : lead > o.after_max_ms;
}

// For bytes that are not exactly one batch.
[[gnu::cold]] Refused refuse_framing(ByteView records) {
  if (records.empty())
    return refuse(BatchFault::kInvalidRecord, "the request has no record batch for this partition");
  auto batch = BatchView::parse(records);
  if (!batch) {
    const Error& error = batch.error();
    if (error.code == Errc::kUnsupported)
      return refuse(BatchFault::kInvalidRecord, error.message + " is not accepted");
    // Whole frames arrived, so it was sent like this, and sending it again would not help.
    if (error.code == Errc::kOutOfRange) return refuse(BatchFault::kInvalidRecord, error.message);
    return refuse(BatchFault::kCorrupt, error.message);
  }
  return refuse(BatchFault::kInvalidRecord,
                fmt::format("{} bytes after the batch: exactly one batch per partition is allowed",
                            records.size() - batch->size_bytes()));
}

std::expected<void, BatchRefusal> check_header(const BatchView& batch,
                                               const ValidateOptions& options) {
  if (batch.base_offset() != Offset(0) && !options.allow_base_offset)
    return refuse(BatchFault::kInvalidRecord,
                  fmt::format("the base offset is {}, but a producer must send 0",
                              batch.base_offset().value));
  if (batch.record_count() == 0)
    return refuse(BatchFault::kInvalidRecord, "the batch has no records");
  if (int64_t{batch.last_offset_delta()} + 1 != batch.record_count())
    return refuse(
        BatchFault::kInvalidRecord,
        fmt::format("the batch has {} records, which does not match its last offset delta {}",
                    batch.record_count(), batch.last_offset_delta()));
  if (batch.is_control())
    return refuse(BatchFault::kInvalidRecord, "clients may not write a control batch");
  if (batch.delete_horizon_ms())
    return refuse(BatchFault::kInvalidRecord, "clients may not set a delete horizon");
  if (batch.timestamp_type() == TimestampType::kLogAppendTime)
    return refuse(BatchFault::kInvalidTimestamp,
                  "clients may not set the timestamp type LogAppendTime");
  if (batch.has_producer() && batch.base_sequence().value < 0 && options.require_sequence)
    return refuse(BatchFault::kInvalidRecord,
                  fmt::format("the batch of producer {} has the invalid base sequence {}",
                              batch.producer_id().value, batch.base_sequence().value));
  if (batch.is_transactional() && !batch.has_producer())
    return refuse(BatchFault::kInvalidRecord, "the batch is transactional, but has no producer id");
  return {};
}

// Collects per-record faults, so that a producer learns of all of them at once.
class RecordFaults {
 public:
  void add(BatchFault fault, int32_t index, std::string message) {
    if (refusal_.records.empty()) {
      refusal_.fault = fault;
      refusal_.message = message;
    }
    if (refusal_.records.size() < BatchRefusal::kMaxRecords)
      refusal_.records.push_back({index, std::move(message)});
  }
  bool any() const { return !refusal_.records.empty(); }
  BatchRefusal take() { return std::move(refusal_); }

 private:
  BatchRefusal refusal_;
};

std::optional<ByteView> last_header(HeaderWalk headers, std::string_view name) {
  std::optional<ByteView> value;
  while (const std::optional<RecordHeader> header = headers.next())
    if (as_text(header->key) == name) value = header->value;
  return value;
}

// Collects the records whose key or value does not name a schema of its subject. As in Confluent's
// deserializers, a header takes precedence over the first bytes.
class SchemaIdFaults {
 public:
  explicit SchemaIdFaults(const ValidateOptions& options) : options_(options) {}

  // A record is named once, because the Java client expects each index once.
  void check(int32_t index, const RecordView& record) {
    if (passes(index, "key", record.key, last_header(record.headers, kKeySchemaHeader),
               options_.key_ids))
      passes(index, "value", record.value, last_header(record.headers, kValueSchemaHeader),
             options_.value_ids);
  }
  std::optional<BatchRefusal> take() {
    if (count_ == 0) return std::nullopt;
    BatchRefusal refusal = faults_.take();
    refusal.has_unknown_id = has_unknown_id_;
    refusal.message = fmt::format("record {} of the batch fails schema validation: {}{}",
                                  refusal.records.front().index, refusal.message,
                                  count_ > 1 ? fmt::format(" ({} records fail)", count_) : "");
    return refusal;
  }

 private:
  bool passes(int32_t index, std::string_view part, const std::optional<ByteView>& bytes,
              const std::optional<ByteView>& header, const std::optional<SubjectCheck>& check) {
    if (!check || !bytes) return true;
    const std::optional<int32_t> id = schema_id_of(as_text(header.value_or(*bytes)));
    const std::optional<SchemaGuid> guid = header ? schema_guid_of(as_text(*header)) : std::nullopt;
    if (const SubjectSchemas* known = check->schemas.get())
      if ((id && std::ranges::binary_search(known->ids, *id)) ||
          (guid && std::ranges::binary_search(known->guids, *guid)))
        return true;
    has_unknown_id_ = has_unknown_id_ || id || guid;
    if (++count_ > BatchRefusal::kMaxRecords) return false;
    std::string problem = header ? "has a schema header that holds neither an id nor a GUID"
                                 : "does not begin with a zero byte and a schema id";
    if (id || guid)
      problem = fmt::format("has the schema id {}, which is not registered under the subject {}",
                            id ? std::to_string(*id) : guid_text(*guid), check->subject);
    faults_.add(BatchFault::kInvalidRecord, index, fmt::format("the {} {}", part, problem));
    return false;
  }

  const ValidateOptions& options_;
  RecordFaults faults_;
  size_t count_ = 0;
  bool has_unknown_id_ = false;
};

// As in Kafka, only max.message.bytes limits the records of a batch that is not compressed.
bool limits_record_bytes(const BatchView& batch, const ValidateOptions& options) {
  return options.max_record_bytes && batch.codec() != Codec::kNone;
}

// Gives the largest timestamp.
[[gnu::noinline]] std::expected<int64_t, BatchRefusal> check_records(
    const BatchView& batch, const ValidateOptions& options,
    std::optional<BatchRefusal>& schema_refusal) {
  auto walk = RecordWalk::open(batch, options.limits);
  if (!walk) return refuse_unread(walk.error());
  const bool check_times = options.timestamp_type == TimestampType::kCreateTime;
  const bool check_ids = options.key_ids || options.value_ids;
  RecordFaults faults;
  SchemaIdFaults id_faults(options);
  int64_t newest = -1;
  for (int32_t index = 0;; ++index) {
    const auto record = walk->next();
    if (!record) return refuse_unread(record.error());
    if (!record->has_value()) break;
    const RecordView& r = **record;
    newest = std::max(newest, r.timestamp);
    if (limits_record_bytes(batch, options) && r.length > *options.max_record_bytes)
      return refuse(BatchFault::kInvalidRecord,
                    fmt::format("record {} of the batch has {} bytes after decompression, but "
                                "max.decompressed.message.bytes is {}",
                                index, r.length, *options.max_record_bytes));
    if (options.require_keys && !r.key)
      faults.add(BatchFault::kInvalidRecord, index,
                 "a compacted topic cannot accept a record without a key");
    if (check_times && r.timestamp != -1 &&
        (is_before(r.timestamp, options) || is_after(r.timestamp, options)))
      faults.add(BatchFault::kInvalidTimestamp, index,
                 fmt::format("timestamp {} is too far from the broker's time {}", r.timestamp,
                             options.now_ms));
    if (check_ids) id_faults.check(index, r);
  }
  if (faults.any()) return Refused(faults.take());
  schema_refusal = id_faults.take();
  return newest;
}

bool is_time_doubtful(const BatchView& batch, const ValidateOptions& options) {
  if (options.timestamp_type != TimestampType::kCreateTime || batch.codec() == Codec::kNone)
    return false;
  const int64_t newest = batch.max_timestamp();
  if (newest < 0 || newest < batch.base_timestamp()) return true;
  // One message with a time of its own among others that are stamped as they are sent: kafkajs
  // writes the one time into both fields. Records that were all made in one millisecond look the
  // same, but are sent at once.
  constexpr int64_t kOnItsWayMs = 10'000;
  return newest == batch.base_timestamp() && batch.record_count() > 1 &&
         options.now_ms - newest > kOnItsWayMs;
}

// The largest timestamp of a compressed batch that no other check decompresses.
std::expected<int64_t, BatchRefusal> find_newest(const BatchView& batch,
                                                 const ValidateOptions& options) {
  if (!is_time_doubtful(batch, options)) return batch.max_timestamp();
  const auto found = find_max_timestamp(batch, options.limits);
  if (found) return *found ? std::max<int64_t>((*found)->timestamp, -1) : -1;
  // A batch too large to decompress is still accepted; the first record's time is the best guess.
  if (found.error().code == Errc::kTooLarge)
    return std::max({batch.max_timestamp(), batch.base_timestamp(), int64_t{-1}});
  return refuse(BatchFault::kInvalidRecord, found.error().message);
}

}  // namespace

bool has_doubtful_time(ByteView records, const ValidateOptions& options) {
  const Result<BatchView> batch = BatchView::parse(records);
  return batch && is_time_doubtful(*batch, options);
}

std::expected<ProducedBatch, BatchRefusal> validate_produced(ByteView records,
                                                             const ValidateOptions& options) {
  return validate_produced(records, BatchView::of(records), options);
}

std::expected<ProducedBatch, BatchRefusal> validate_produced(ByteView records,
                                                             const std::optional<BatchView>& parsed,
                                                             const ValidateOptions& options) {
  if (!parsed || parsed->size_bytes() != records.size()) return refuse_framing(records);
  const BatchView batch = *parsed;

  const std::optional<Codec> codec = batch.codec();
  if (!codec || (*codec == Codec::kZstd && !options.allow_zstd))
    return refuse(BatchFault::kUnsupportedCompression,
                  codec ? "zstd needs Produce v7 or later"
                        : fmt::format("the batch's attributes {} name an unknown compression codec",
                                      batch.attributes()));
  if (batch.size_bytes() > options.max_size_bytes)
    return refuse(BatchFault::kTooLarge,
                  fmt::format("the batch has {} bytes, but at most {} are allowed",
                              batch.size_bytes(), options.max_size_bytes));
  // Nothing beyond the lengths is worth naming before the checksum has vouched for it.
  if (!batch.check_crc()) return refuse(BatchFault::kCorrupt, "the CRC does not match");
  if (auto ok = check_header(batch, options); !ok) return Refused(std::move(ok).error());

  const bool create_time = options.timestamp_type == TimestampType::kCreateTime;
  // A batch says nothing of its smallest timestamp, so a lower bound has to look at every record.
  const bool bounded_below = create_time && options.before_max_ms != INT64_MAX;
  int64_t newest = batch.max_timestamp();
  std::optional<BatchRefusal> schema_refusal;
  if (options.require_keys || bounded_below || options.check_records || options.key_ids ||
      options.value_ids || limits_record_bytes(batch, options)) {
    const auto read = check_records(batch, options, schema_refusal);
    if (!read) return Refused(read.error());
    newest = *read;
  } else if (*codec == Codec::kNone) {
    const Result<int64_t> read = check_record_lengths(batch);
    if (!read) return refuse(BatchFault::kInvalidRecord, read.error().message);
    newest = *read;
  } else if (options.scanner != nullptr) {
    const Result<int64_t> read = options.scanner->scan(batch, options.limits);
    if (!read) {
      const Errc code = read.error().code;
      return Refused(
          BatchRefusal{code == Errc::kTooLarge ? BatchFault::kTooLarge : BatchFault::kInvalidRecord,
                       read.error().message,
                       {},
                       code == Errc::kCancelled});
    }
    newest = *read;
  } else {
    const Result<> shape = check_stream_start(*codec, batch.payload());
    if (!shape) return refuse(BatchFault::kInvalidRecord, shape.error().message);
    const auto read = find_newest(batch, options);
    if (!read) return Refused(read.error());
    newest = *read;
  }
  if (create_time && newest != -1 && is_after(newest, options))
    return refuse(BatchFault::kInvalidTimestamp,
                  fmt::format("timestamp {} is more than {} ms after the broker's time {}", newest,
                              options.after_max_ms, options.now_ms));
  return ProducedBatch{batch, newest, std::move(schema_refusal)};
}

}  // namespace taffrail
