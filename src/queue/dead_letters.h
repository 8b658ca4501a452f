// The batch that tells a dead-letter topic of records that a share group has given up.
#pragma once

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

  /// Both add a letter for a dying record with Kafka's six headers. They return false, and add
  /// nothing, if the batch is full. An empty batch takes any letter. Offsets must rise.
  ///
  /// This letter has no key and no value. `omitted`, unless empty, says why it has no copy.
  bool add(Offset offset, const Status& status, std::string_view omitted = {});
  /// This letter has the record's key, value and headers. If it is too large for the topic even by
  /// itself, the value is left out, or else all three, and a header says so.
  bool add_copy(const RecordView& record, const Status& status);

  /// The offsets that have a letter here.
  const std::vector<Span>& offsets() const { return offsets_; }
  /// An uncompressed batch without a producer. This object is spent, but for offsets().
  Slice finish() { return builder_.finish(); }

 private:
  enum class Fit : uint8_t { kAdded, kBatchIsFull, kTooLarge };
  Fit try_add(const RecordView& record, const Status& status, std::string_view omitted, bool must);

  Options options_;
  BatchBuilder builder_;
  std::vector<Span> offsets_;
};

}  // namespace taffrail::queue
