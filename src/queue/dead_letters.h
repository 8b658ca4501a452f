// The batch that tells a dead-letter topic of records that a share group has given up.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/units.h"
#include "queue/change.h"
#include "record/builder.h"

namespace taffrail::queue {

class DeadLetterBatch {
 public:
  static constexpr int32_t kLettersMax = 500;
  /// A batch of several letters stays below this size.
  static constexpr ByteCount kUsualBytesMax = 256_KiB;

  struct Options {
    std::string topic;  ///< The topic and partition of the records.
    int32_t partition = 0;
    std::string group;
    int64_t now_ms = 0;       ///< The letters' timestamp.
    ByteCount bytes_max = 0;  ///< The dead-letter topic's max.message.bytes.
  };
  explicit DeadLetterBatch(Options options) : options_(std::move(options)) {}

  enum class Fit : uint8_t { kAdded, kBatchIsFull, kTooLarge };

  /// Both add a letter for a dying record with Kafka's six headers, or else change nothing. Only
  /// an empty batch finds a letter too large. Offsets must rise.
  ///
  /// This letter has no key and no value. `omitted`, unless empty, says why it has no copy.
  Fit add(Offset offset, const Status& status, std::string_view omitted = {});
  /// This letter has the record's key, value and headers. If it fits the topic only when it is
  /// compressed, it fills the batch.
  Fit add_copy(const RecordView& record, const Status& status) {
    return try_add(record, status, {});
  }

  /// The offsets that have a letter here.
  const std::vector<Span>& offsets() const { return offsets_; }
  bool is_compressed() const { return compressed_.has_value(); }
  /// A batch without a producer. Call it once.
  Slice finish() { return compressed_ ? *std::move(compressed_) : builder_.finish(); }

 private:
  Fit try_add(const RecordView& record, const Status& status, std::string_view omitted);

  Options options_;
  BatchBuilder builder_;
  std::optional<Slice> compressed_;
  std::vector<Span> offsets_;
};

}  // namespace taffrail::queue
