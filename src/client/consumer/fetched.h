// From the bytes of a fetch answer to records. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "client/record.h"
#include "record/compression.h"

namespace taffrail::client {

/// The limit of one record after decompression. No larger record fits into a request uncompressed.
inline constexpr size_t kReadRecordBytesMax = 100 << 20;
/// A header of two bytes takes 72 in memory, so the limit on bytes does not bound them.
inline constexpr size_t kReadHeadersMax = 1 << 20;
/// The most memory that the records of one response take, apart from the last of each partition.
inline constexpr size_t kFetchedBytesMax = 256 << 20;

inline constexpr Offset kNoEnd{INT64_MAX};

/// The records of a producer from `first` up to its next abort marker were never committed.
struct AbortedRange {
  ProducerId producer;
  Offset first;
};

struct Fetched {
  std::vector<ConsumedRecord> records;
  Offset next;                ///< Where the next read begins; `from` if there was no whole batch.
  int32_t leader_epoch = -1;  ///< Epoch of the last batch; -1 if there was none.
};

/// Reads the batches in `bytes` from offset `from` on: what lies before it in its batch, control
/// batches, and records in `aborted` (in any order) are skipped, and a batch cut off at the
/// end is left for the next fetch. Checks each batch's CRC first. Stops before a batch that is
/// damaged if there were good ones; an error is always about the batch at `from`. Errors: kCorrupt;
/// kUnsupported (message format, codec); kTooLarge if the record at `from` exceeds
/// a limit above, in which case the next offset can be read. Stops after the record with
/// which the result reaches `held_bytes_max` or kFetchedBytesMax, even within a batch, and before
/// the first record at or after `end`. With `scratch`, the next call resumes within a large batch.
///
/// The records, and all that is held during a pause, are charged to `memory`. It stops before a
/// record that does not fit, or fails as MemoryCharge::resize() if that is the record at `from`.
Result<Fetched> read_fetched(ByteView bytes, Offset from, std::span<const AbortedRange> aborted,
                             CodecScratch* scratch = nullptr, size_t held_bytes_max = SIZE_MAX,
                             Offset end = kNoEnd, MemoryAccount* memory = nullptr);

/// About the memory that a record takes.
size_t held_bytes(const ConsumedRecord& record);

}  // namespace taffrail::client
