// Checks the records of a compressed batch as they come out of the codec, without ever holding
// them all. Every produced batch passes through here, so buffers and codec contexts are kept.
#pragma once

#include <cstdint>
#include <memory>

#include "base/result.h"
#include "record/batch.h"
#include "record/compression.h"

namespace taffrail {

class CodecPieces;

/// Used by one call at a time.
class RecordScanner {
 public:
  RecordScanner();
  ~RecordScanner();

  /// Whether the batch holds exactly the records that its header speaks of, well formed and at
  /// offsets without holes. Gives their largest timestamp, -1 if none has one. `limits.max_bytes`
  /// bounds only an unframed Snappy block, which cannot be read in pieces. Errors: kCorrupt,
  /// kUnsupported, kCancelled; kTooLarge for such a block, and for more than 2 GiB of records.
  Result<int64_t> scan(const BatchView& batch, const CodecLimits& limits);

  /// The effort of all calls so far, in bytes of LZ4 output that would take as long.
  uint64_t work() const;
  /// The effort for one byte of output.
  static uint64_t weight(Codec codec);

 private:
  std::unique_ptr<CodecPieces> pieces_;
};

}  // namespace taffrail
