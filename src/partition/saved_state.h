// A replica's state as a snapshot or a chunk's note stores it, and the cut that takes such a state
// back to the beginning of a log.
//
// I-S20: a replica's state ends at its last applied entry. A state that reached further would judge
// new records by entries that may never arrive, because damage or an unclean election can give
// their indexes to others. So a saved state is used as it is only if the log holds its last entry.
// Any other is cut, and the log is replayed.
#pragma once

#include <optional>
#include <vector>

#include "partition/command.h"
#include "partition/mirror/history.h"
#include "partition/producers/producers.h"
#include "partition/queues/queues.h"

namespace taffrail {

struct PartitionState;

struct SavedState {
  EntryId last;
  Offset begins;  ///< Where the log of a replica that installs this snapshot starts.
  ProducerTable producers;
  PartitionCommand requested_start;
  Offset forget_below;
  Offset aborted_from;
  std::optional<Slice> machine;  ///< StateMachine::save(); nothing stands for an empty table.
  queue::Table queues;
  QueueOpenings openings;
  MirrorHistory mirror;
  /// The newest kTier state with its entry, if there is one.
  std::vector<std::pair<LogIndex, std::shared_ptr<const TierState>>> tiers;
  /// Batches that the state machine applies after it has loaded `machine`. They are not stored.
  std::vector<Entry> machine_batches;

  /// Errors: kCorrupt, kUnsupported.
  static Result<SavedState> decode(const Slice& bytes);
};

/// The present state of `replica`, for SavedState::decode().
Slice encode_state(const PartitionState& replica, Offset begins);

/// What precedes the first entry of a log.
struct LogFront {
  EntryId prefix;
  Offset next_offset;  ///< The offset after `prefix`.
  Offset start;        ///< The first offset that can be read; lower if the log is compacted.
};

/// Removes from `state` what the entries after `front.prefix` did. Replaying those entries gives
/// the state back, and replaying any others judges their records correctly. The result may know
/// less about deleted records than the state at the prefix did. A state machine keeps its rows, so
/// the caller rebuilds it from the records if the log still has them all.
void cut(SavedState& state, const LogFront& front);

}  // namespace taffrail
