// What a broker checks before it appends what a producer sent. The order of the checks, and which
// of them fails how, is Kafka's (ProduceRequest.validateRecords, UnifiedLog, LogValidator).
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "record/batch.h"
#include "record/compression.h"

namespace taffrail {

class RecordScanner;
struct SubjectSchemas;

/// Why a batch was refused; protocol/errors.h has the Kafka error code of each.
enum class BatchFault : uint8_t {
  kCorrupt,           ///< Lengths or checksum are wrong: damaged on its way, may be sent again.
  kTooLarge,          ///< Past `max_size_bytes`. Java producers split the batch and try again.
  kInvalidRecord,     ///< Invalid; a retry will fail too.
  kInvalidTimestamp,  ///< Too far from the broker's clock.
  kUnsupportedCompression,  ///< No such codec, or not in this version of Produce.
};

struct BatchRefusal {
  struct OfRecord {
    int32_t index = 0;  ///< Index of the record within its batch.
    std::string message;
    bool operator==(const OfRecord&) const = default;
  };

  BatchFault fault = BatchFault::kInvalidRecord;
  std::string message;
  /// The records at fault, where it is records: Produce v8 names them (KIP-467). At most
  /// kMaxRecords.
  std::vector<OfRecord> records;
  bool interrupted = false;     ///< `keep_going` ended the check; the batch may be good.
  bool has_unknown_id = false;  ///< A schema id is unknown, and may have just been registered.

  static constexpr size_t kMaxRecords = 100;
};

/// The schemas that the keys, or the values, of a topic's records may name.
struct SubjectCheck {
  std::string subject;
  std::shared_ptr<const SubjectSchemas> schemas;  ///< Null if there are none.
};

struct ValidateOptions {
  size_t max_size_bytes = 1048588;  ///< `max.message.bytes`, of the batch as it arrived.
  bool allow_zstd = true;           ///< From Produce v7 on (KIP-110).
  /// `max.decompressed.message.bytes`. If it is set, every record of a compressed batch is read,
  /// and must not have more bytes after its length.
  std::optional<int32_t> max_record_bytes = {};
  bool require_keys = false;  ///< The topic is compacted.
  /// Timestamp type of the topic. With LogAppendTime the batch's own timestamps do not matter.
  TimestampType timestamp_type = TimestampType::kCreateTime;
  int64_t now_ms = 0;
  /// `message.timestamp.before.max.ms` and `after.max.ms`.
  int64_t before_max_ms = INT64_MAX;
  int64_t after_max_ms = 3'600'000;
  /// Reads every record even if nothing above asks for it. A batch whose header and CRC are right
  /// but whose records are not is then refused here, instead of at each consumer.
  bool check_records = false;
  /// A producer's batches have a sequence; offsets that a broker adds to a transaction have none.
  bool require_sequence = true;
  /// The base offset may differ from 0, because the caller compares it with the end of the log.
  bool allow_base_offset = false;
  /// If one is set, every record is read. Null keys and values always pass.
  std::optional<SubjectCheck> key_ids = {};
  std::optional<SubjectCheck> value_ids = {};
  CodecLimits limits = {};
  /// If set, it checks the records of a compressed batch that nothing above asks to unpack.
  RecordScanner* scanner = nullptr;
};

/// What may be appended.
struct ProducedBatch {
  BatchView view;
  /// The largest timestamp of its records, -1 if they have none: the header's, or what has to stand
  /// there instead (set_max_timestamp).
  int64_t max_timestamp = -1;
  /// The records that fail `key_ids` or `value_ids`. The caller refuses the batch unless it is a
  /// duplicate, whose original may have been accepted before its schema was deleted.
  std::optional<BatchRefusal> schema_refusal = {};
};

/// Checks the records field of one partition of a Produce request: exactly one batch, fit to
/// append.
///
/// Decompresses only if a `scanner`, `require_keys`, a `before_max_ms`, `max_record_bytes`, schema
/// ids or `check_records` ask for the records, or has_doubtful_time() does; otherwise the cost is
/// one CRC, and of records that are not compressed their lengths and deltas (check_record_lengths).
/// Only the start of a compressed payload is then checked (check_stream_start): what lies further
/// in is between the producer and its consumers. The view points into `records`. Does not look at
/// the producer's epoch or sequence beyond whether it has one: that takes state.
std::expected<ProducedBatch, BatchRefusal> validate_produced(ByteView records,
                                                             const ValidateOptions& options);
/// The same for a caller that has `parsed` = BatchView::of(records) already.
std::expected<ProducedBatch, BatchRefusal> validate_produced(ByteView records,
                                                             const std::optional<BatchView>& parsed,
                                                             const ValidateOptions& options);

/// Whether the records of a compressed batch have to be read to know the largest of their
/// timestamps. Its header may have none, or one before that of the first record; or it looks as
/// clients write it that count only records which were given a time of their own. A batch with a
/// right header that comes within ten seconds is never read for that. False with LogAppendTime, and
/// of what is no batch.
bool has_doubtful_time(ByteView records, const ValidateOptions& options);

}  // namespace taffrail
