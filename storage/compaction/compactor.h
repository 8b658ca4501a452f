// One pass of compaction: reads a log's compacted file and the entries behind it, and writes the
// next compacted file. It changes nothing in the log; the caller installs the file.
//
//     read the entries    --> the newest record of each key   | once for each class of keys
//     read the old file   --> its records without a newer one | that fits in the map
//     read both again     --> write the survivors
//
// I-S4: the newest record of each key stays at its offset. Records without a key stay, and so does
// a batch whose records cannot be unpacked. Aborted records go, and replace nothing. A marker stays
// as long as a record of its transaction does.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "record/compression.h"
#include "runtime/runtime.h"
#include "storage/compaction/compacted_file.h"
#include "storage/log/log.h"

namespace taffrail {

struct CompactionPlan {
  /// The last entry to compact: committed, at or behind the log's prefix, and before every open
  /// transaction. A pass may stop earlier where the entries are many.
  LogIndex through;
  /// Tombstones and markers below it may go, once the log has kept them for `delete_retention_ms`.
  Offset forget_below;
  int64_t delete_retention_ms = 86'400'000;
  /// Whether the producer's transactional batch at that offset was aborted. Null: none was.
  std::function<bool(ProducerId, Offset)> is_aborted = nullptr;
  ByteCount map_bytes = 64_MiB;                   ///< The most that the map of keys takes.
  CodecLimits unpacking = {.max_bytes = 32_MiB};  ///< For one batch.
  /// No earlier pass, on any replica, was unable to unpack a batch of this size.
  size_t unpacked_always = 32_MiB;
  int64_t bytes_per_second = 0;  ///< The most that is read and written; 0: no limit.
  /// Ages count up to this time only. Nothing: up to the runtime's wall clock.
  std::optional<WallTime> cleared = {};
  /// The time to record for the end of the pass. Null: the runtime's wall clock.
  std::function<WallTime()> stamp = nullptr;
  /// The entries may have far fewer records than offsets, so a further reading counts them.
  bool is_sparse = false;
};

struct CompactionPass {
  EntryId last;  ///< The last entry that `file` speaks for.
  std::shared_ptr<CompactedFile> file;
  uint32_t classes = 0;        ///< How many classes the keys were split into.
  ByteCount memory_bytes = 0;  ///< What the map and the bitmaps of survivors took.
  uint64_t keyless_records = 0;
  uint64_t unreadable_batches = 0;
};

/// Runs a pass into `writer`, which it opens and finishes. Other fibers go first meanwhile.
/// Errors: kBusy if the log got another beginning meanwhile; kCorrupt at damage; kNoSpace, kIo,
/// kCancelled.
Result<CompactionPass> compact_log(Task& task, Runtime& runtime, Log& log,
                                   const CompactionPlan& plan, CompactedWriter& writer);

}  // namespace taffrail
