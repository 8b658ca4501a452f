// What a partition's log says about its objects. Each kTier command restates all of it.
#pragma once

#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace taffrail {

/// An object within its line.
struct ObjectId {
  int64_t generation = 0;
  Offset end = {};
  uint64_t random = 0;  ///< 0: there is no object.
  bool operator==(const ObjectId&) const = default;
};

/// The offsets [base, end). Each row begins where the one before it ends.
struct TierRow {
  uint8_t level = 0;  ///< 0: `object` holds the batches. Else two footers hold the rows below.
  ObjectId object = {};
  ObjectId spare = {};  ///< The second of those footers.
  Offset base = {};
  Offset end = {};
  int64_t bytes_through = 0;  ///< The size of the generation's batches below `end`.
  int64_t newest_ms = -1;     ///< The greatest timestamp.
  int64_t aged_from_ms = -1;  ///< For retention: batches without a time count from their upload.
  bool operator==(const TierRow&) const = default;
};

struct TierState {
  uint64_t line = 0;  ///< 0: the partition has never uploaded.
  int64_t generation = 0;
  Offset compacted_end = {};  ///< The end of the compacted file with which the generation began.
  int64_t began_ms = 0;
  std::vector<TierRow> rows = {};  ///< The last one has level 0.
  Offset local_start = {};         ///< Records below it are only in the bucket.
  LogIndex local_first = {};       ///< The entry that holds it.

  // Objects that end in (copied_end, borrowed_end] are still only at the source of a restore.
  Offset borrowed_end = {};
  Offset copied_end = {};
  std::string source = {};         ///< The name of its file; empty for this cluster's bucket.
  std::string source_folder = {};  ///< "ARCHIVE/TOPIC_ID/PARTITION/".

  Offset uploaded_end() const { return rows.empty() ? kNoOffset : rows.back().end; }
  bool operator==(const TierState&) const = default;
};

/// The callers of the readers check `in`, a checksum, and the sense of the values.
void write_tier_rows(ByteWriter& out, const std::vector<TierRow>& rows);
std::vector<TierRow> read_tier_rows(ByteReader& in);
void write_tier_state(ByteWriter& out, const TierState& state);
TierState read_tier_state(ByteReader& in);

}  // namespace taffrail
