// The snapshot of a log. There is at most one, and a new one replaces it atomically. The file is
// never older than the log's durable state says, or a start would take it for damaged.
#pragma once

#include <optional>
#include <string>

#include "base/entry.h"
#include "runtime/disk.h"
#include "runtime/sync.h"

namespace taffrail {

class LogFrames;
class LogHome;

/// The state of a log's applied prefix, as a node that is behind is given it. The bytes are the
/// owner's.
struct Snapshot {
  EntryId last;        ///< The last entry that it covers.
  Offset next_offset;  ///< The Kafka offset after that entry.
  Slice state;
};
/// Reads the snapshot in the directory of `log`, which must reach the entry `wanted`. Errors:
/// kCorrupt, kUnsupported, kIo.
Result<Snapshot> read_snapshot_file(Task& task, Disk& disk, const std::string& directory,
                                    PartitionKey log, EntryId wanted);

class SnapshotFile {
 public:
  explicit SnapshotFile(LogHome& home) : home_(home) {}
  void restore(std::optional<EntryId> id) { id_ = id; }

  /// Id of the present snapshot; nothing if there is none.
  std::optional<EntryId> id() const { return id_; }
  /// Errors: kNotFound if there is none; kCorrupt.
  Result<Snapshot> read(Task& task);
  /// Verifies the snapshot, if there is one. Errors: as read(). After kCorrupt, any snapshot from
  /// the log's prefix on replaces it.
  Result<> check(Task& task);
  /// Has the snapshot treated as damaged, because its owner cannot use it as it is.
  void outdate() { damaged_ = true; }
  bool damaged() const { return damaged_; }
  Result<Mutex::Lock> lock(Task& task) { return writing_.lock(task); }
  /// Replaces the file durably. Requires Checkpointer::lock_files() or share_files().
  /// Errors: kIo, kNoSpace.
  Result<> write(Task& task, const Snapshot& snapshot, LogFrames& frames);

 private:
  LogHome& home_;
  std::optional<EntryId> id_;
  bool damaged_ = false;
  Mutex writing_;
};

}  // namespace taffrail
