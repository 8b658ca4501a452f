// The entries that take the place of a gap which an unclean election has given up. They keep the
// gap's indexes and offsets, so the log is again one that can be read, copied, compacted and
// replayed. Lost records become batches without records, as after compaction.
#pragma once

#include <map>
#include <vector>

#include "consensus/driver/salvage.h"
#include "record/control.h"

namespace taffrail {

/// The markers that a gap held, or may have held.
struct LostMarkers {
  std::map<Offset, EndMarker> known;  ///< By their offsets, which lie in the gap.
  std::vector<EndMarker> possible;    ///< The likeliest first.
  size_t certain = 0;                 ///< So many of those are proven.
  std::vector<ProducerId> doubtful;   ///< They get no marker, because their next batch is one.
  bool may_have_queues = true;        ///< If not, a kGiveUp has no effect, and needs no index.
  /// The partition has transactions, so the gap needs a stand-in (ProducerTable::start_of).
  bool may_have_begin = false;
  /// A state proves that the producer's marker lay in the gap, before this offset.
  std::map<ProducerId, Offset> ended_before;

  /// A possible marker must lie below this offset, or it could end the next transaction.
  Offset limit_of(const EndMarker& marker) const;
};

struct StandIns {
  std::vector<Entry> entries;
  size_t markers_placed = 0;  ///< So many of LostMarkers::possible have found a place.
};

/// Every index that neither a marker nor an empty batch needs may have held a command, and gets a
/// kGiveUp. Errors: kCorrupt if the gap has too few indexes for its offsets and known markers.
Result<StandIns> make_stand_ins(const LogGap& gap, const LostMarkers& markers);
/// Whether entries up to `last` at the beginning of `gap` would leave no place for a known
/// marker, or for a stand-in that the gap needs.
bool displaces_marker(const EntryMeta& last, LogGap gap, const LostMarkers& markers);
/// Whether make_stand_ins() could have made `entry`. Some entries of mirrors look the same.
bool may_be_stand_in(const Entry& entry);

/// The coordinator's epoch for a new marker. Only stand-ins have the epoch 0, and no coordinator's
/// term is below 1.
inline int32_t epoch_in_marker(Term coordinator) {
  return static_cast<int32_t>(std::max<int64_t>(coordinator.value, 1));
}

}  // namespace taffrail
