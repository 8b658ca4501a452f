// Reads what is left of a damaged compacted file, so that an unclean election can merge the files
// of all replicas.
#pragma once

#include <vector>

#include "consensus/driver/driver.h"

namespace taffrail {

/// A part of a compacted file without damage. It is empty if the file has no further such part.
struct IntactRun {
  Offset clean_point;  ///< The end of the whole file.
  /// The file has no other batch in the offsets [first, end) than those of `entries`.
  Offset first;
  Offset end;
  Offset forgotten_below = {};  ///< That of the file of another replica, which has sent the run.
  std::vector<Entry> entries = {};
  bool is_unconfirmed = false;  ///< It was asked for with kWithoutProof.
};

/// In place of a term, this also asks for entries that may never have been committed.
inline constexpr Term kWithoutProof{-1};

/// The first run from the offset `from` on. It ends with a chunk at the latest. Errors: kIo,
/// kCancelled.
Result<IntactRun> read_intact_run(Task& task, const CompactedFile& file, Offset from);

/// The "intact" service.
Result<Chain> serve_intact_run(Task& task, DriverState& driver, const Slice& body);
/// Calls that service. With `term`, the run is taken from the entries after the file instead: those
/// that the replica knows to be committed, or that this term proves. If such a run is empty and
/// lies beyond `from`, the search may go on there. Errors: as PeerChannel::call; kCorrupt if
/// the response is invalid.
Result<IntactRun> call_for_intact_run(Task& task, DriverState& driver, BrokerId node,
                                      const PartitionKey& key, Offset from,
                                      std::optional<Term> term = {});

}  // namespace taffrail
