// Control batches: markers that end a transaction in a partition (KIP-98). They take an offset and
// are no record of anybody's: readers pass over them.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "record/batch.h"

namespace taffrail {

/// One transaction's end in one partition.
struct EndMarker {
  ProducerId producer = kNoProducer;
  ProducerEpoch epoch{-1};
  bool commit = false;  ///< False: abort.
  int32_t coordinator_epoch = 0;
  bool operator==(const EndMarker&) const = default;
};

/// A batch of that one marker.
Slice make_end_marker(const EndMarker& marker, int64_t timestamp_ms);
/// The marker in `batch`; nothing if it holds records, another kind of control record, or none that
/// can be read: compaction may have emptied it.
std::optional<EndMarker> read_end_marker(const BatchView& batch);
/// A copy of `batch` that needs no marker, for records that are known to be committed.
Slice without_transaction(const BatchView& batch);

}  // namespace taffrail
