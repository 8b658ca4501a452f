// What a log remembers of its compacted file. Pure; the bytes are in docs/internals/formats.md,
// "Compacted files".
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/ids.h"

namespace taffrail {

struct CompactionState {
  static constexpr Offset kNothingToForget{INT64_MAX};
  static constexpr Offset kMerged = kNoOffset;

  int64_t number = 0;       ///< Names the file. Each new file of a log gets another number.
  uint64_t file_bytes = 0;  ///< Length of the file.
  Offset next_offset;       ///< The clean point: the file speaks for all offsets below it.
  Offset forgotten_below;   ///< Tombstones and markers below it may be gone.
  /// The first tombstone or marker that only waits to be forgotten, or one of those two values.
  Offset first_forgettable = kNothingToForget;

  // Three clean points with their ages. A tombstone's time runs from the pass that first kept it:
  // until then a reader could still be given the value that it deletes.
  Offset expired_below;  ///< A clean point that is older than delete.retention.ms.
  Offset waiting_below;  ///< The next one that will be,
  int64_t waiting_since_ms = 0;
  int64_t compacted_at_ms = 0;  ///< and the time of `next_offset`.

  /// An unclean election has made the file of several replicas' records. It may have any key twice,
  /// and its next pass is due at once.
  bool is_merged() const { return first_forgettable == kMerged; }
  /// The highest of those clean points that is `retention_ms` old at `now_ms`.
  Offset expired_at(int64_t now_ms, int64_t retention_ms) const;
  /// Moves the clean point to `next`, at the end of a pass.
  void advance(Offset next, int64_t now_ms, int64_t retention_ms);

  void encode(ByteWriter& out) const;
  /// False if `in` is cut short or its numbers contradict each other.
  bool decode(ByteReader& in);
  bool operator==(const CompactionState&) const = default;
};

}  // namespace taffrail
