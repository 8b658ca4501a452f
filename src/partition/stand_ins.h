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
  size_t certain = 0;                 ///< So many of those are proven by later entries.
  bool may_have_queues = true;        ///< If not, a kGiveUp has no effect, and needs no index.
};

struct StandIns {
  std::vector<Entry> entries;
  size_t markers_placed = 0;  ///< So many of LostMarkers::possible have found a place.
};

/// Every index that neither a marker nor an empty batch needs may have held a command, and gets a
/// kGiveUp. Errors: kCorrupt if the gap has too few indexes for its offsets and known markers.
Result<StandIns> make_stand_ins(const LogGap& gap, const LostMarkers& markers);

}  // namespace taffrail
