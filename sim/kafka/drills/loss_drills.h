// Losses that need more coincidences than random faults bring together. Each drill has a small
// cluster of its own, and knows which entries it has damaged. It therefore allows a smaller loss
// than the ledger, for which damage to the write-ahead log may cost the rest of a log.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "sim/world/world.h"

namespace taffrail::sim {

enum class LossDrill : uint8_t {
  kNone,
  /// An only replica loses just a damaged record, and nothing to one flipped bit in a header.
  kOnlyReplica,
  /// All replicas lose the end of a log, with an abort marker or with records below its start.
  kLostEnd,
  /// Only a former leader has copies of some damaged entries, and its last one was never committed.
  kLaggingCopy,
  /// A queue outlives the entry that opened it, and its partition then moves.
  kSurvivingQueue,
  /// The metadata loses an assignment, and the operator repeats it.
  kLostAssignment,
  /// One voter's metadata is damaged, and it cannot ask another voter about the same.
  kUndecidedLoss,
  /// A replica returns with entries that an unclean election gave up, and meets a damaged leader.
  kLeftOutReplica,
  /// The only intact copy of an entry of the metadata is on a node that starts late.
  kLateCopy,
  /// A compacted file is filled from a replica that has missed the deletion of some keys.
  kMergedFile,
  /// A compacted commit marker is damaged on all replicas.
  kLostCommit,
  /// An undelete meets damaged compacted files, and a replica that has missed a deletion.
  kMixedTrash,
  /// Only a node that has fallen behind has an intact snapshot of the metadata.
  kOlderMetadata,
  /// A coordinator of transactions loses the epochs of a producer that has left a transaction open.
  kLostEpoch,
  /// Only a lagging replica has the records of a damaged compacted file, and all logs have holes.
  kHolesAndFiles,
};

/// The bytes by which a commit marker is found in a file.
inline constexpr std::string_view kKeyOfCommit("\x08\0\0\0\x01\x0c", 6);

/// `world` must be empty. It adds its counters to `reached`.
std::optional<Violation> run_loss_drill(LossDrill drill, World& world,
                                        std::map<std::string, uint64_t>& reached);

}  // namespace taffrail::sim
