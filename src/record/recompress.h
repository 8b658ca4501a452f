// A batch packed anew: in the codec that a topic's compression.type forces, or with the records
// that compaction leaves.
#pragma once

#include <functional>

#include "base/result.h"
#include "record/batch.h"
#include "record/compression.h"
#include "record/records.h"

namespace taffrail {

/// The same records under `codec`: length, attributes and CRC follow, every other field stays,
/// holes and deltas included. `limits` are those of the records unpacked, and of what they are
/// packed into again. Errors: as decompress() and compress_within().
Result<Slice> recompress(const BatchView& batch, Codec codec, const CodecLimits& limits = {});

/// The batch in `bytes` with the records that stay, each byte for byte, in the same codec. The
/// header keeps its offsets, times and producer. Gives `bytes` if all stay, and nothing if none
/// does. `stays` is asked once for each record, in order. Errors: as RecordWalk and
/// compress_pieces().
Result<Slice> filter_records(const Slice& bytes,
                             const std::function<bool(const RecordView&)>& stays,
                             const CodecLimits& limits = {}, CodecScratch* scratch = nullptr);

/// The same for an uncompressed batch, by offsets. No record at or after `end` stays. It reads only
/// the first bytes of each record before `end`. Errors: kCorrupt.
Result<Slice> cut_records(const BatchView& batch, Offset end,
                          const std::function<bool(Offset)>& stays);

}  // namespace taffrail
