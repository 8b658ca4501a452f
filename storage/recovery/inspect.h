// Read-only inspection of a store's files, for `taffrail inspect`.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/entry.h"
#include "base/result.h"
#include "runtime/disk.h"
#include "storage/segment/data_format.h"
#include "storage/types.h"
#include "storage/wal/wal.h"

namespace taffrail {

/// A frame of the write-ahead log, or a chunk's entry.
struct InspectRow {
  uint64_t position = 0;
  /// "group", "mark", "end" (of a full segment), "entry", "truncate", "hard_state", "state",
  /// "delete", "chunk",  "run" (of a data file). In the journal of promises: "batch", "term",
  /// "vote", "membership", "delete", each with the sequence that its batch covers.
  std::string kind;
  std::optional<PartitionKey> log;
  WalSequence sequence;  ///< 0 in segments.
  WalSequence original;  ///< For groups and marks: the durable sequence they record.
  EntryMeta meta;        ///< For entries; for truncations the index alone.
  ByteCount size_bytes = 0;
  DataPlace place = {};  ///< For an entry whose batch is in a data file.
};

struct InspectReport {
  std::string file;
  std::string format;  ///< "wal segment 3 of disk X", "segment of TOPIC-0 from index 42".
  std::vector<InspectRow> rows;
  std::vector<Damage> damage;  ///< Damage of one file seen alone: a torn last group shows here too.
  bool truncated = false;      ///< There were more rows than asked for.
};

/// Reads one file of a store, of any kind; writes nothing, so that it is safe on a live
/// directory. Its name says which kind it is. Errors: kNotFound, kIo; kInvalid for any other name;
/// kCorrupt if a segment's header is bad; kUnsupported for a newer format.
Result<InspectReport> inspect_file(Task& task, Disk& disk, std::string_view path, size_t max_rows);

}  // namespace taffrail
