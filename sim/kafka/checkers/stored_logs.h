// Reads the logs on a simulated disk without a broker, and without the code of recovery.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "sim/world/world.h"
#include "storage/wal/format.h"

namespace taffrail::sim {

struct StoredLog {
  struct Place {
    std::string path;
    uint64_t position = 0;
  };
  /// An entry whose checksums match.
  struct Intact {
    Term term;
    Place place;
    WalSequence sequence = {};  ///< The numbers of its frame and of that frame's first copy.
    WalSequence original = {};
  };
  using Entries = std::multimap<LogIndex, Intact>;

  std::optional<LogState> state;  ///< From the newest intact state frame.
  Entries in_wal;
  Entries in_segments;
  Entries in_compacted;
  bool compacted_is_whole = false;
  std::optional<Place> snapshot;  ///< Set if the file is intact.

  /// Whether the entry is intact, or was deleted on purpose. Without `term`, any term matches.
  bool has(LogIndex index, std::optional<Term> term) const;
  /// Whether the log ends at this entry if it is missing. A segment only gets a hole.
  bool ends_without(LogIndex index) const;
  /// Whether the state of the deleted entries is still known.
  bool has_front() const { return state && (snapshot || state->prefix.index == LogIndex{}); }
};

using StoredLogs = std::map<PartitionKey, StoredLog>;

/// Returns the logs as a process would find them now. Files that were set aside do not count.
StoredLogs read_stored_logs(const DiskImage& disk);
/// The same for all disks of a machine.
StoredLogs read_stored_logs(World& world, NodeId machine);

}  // namespace taffrail::sim
