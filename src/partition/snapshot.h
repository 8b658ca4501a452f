// The snapshot of a replica: its producer table, queues, requested log start and state machine.
// This class saves and loads it, replaces a damaged one, and exchanges it with other replicas.
// Nothing else replaces the state, and only one replacement runs at a time.
#pragma once

#include "consensus/driver/driver.h"

namespace taffrail {

struct LogFront;
struct PartitionState;
struct SavedState;

class Snapshots {
 public:
  explicit Snapshots(PartitionState& partition) : p_(partition) {}

  /// Call it once, before the replica joins its group. Only this can leave the state missing.
  Result<> load(Task& task, const Configuration& bootstrap);
  /// The snapshot is damaged, and no other replica has given its own yet. Until then this replica
  /// votes and takes entries, but applies nothing and does not lead.
  bool is_state_missing() const { return state_missing_; }
  /// Asks other replicas until the state is no longer missing, and then begins to apply.
  void run_standby(Task& task, const Configuration& bootstrap);
  /// Cuts `state` to the log's prefix, and takes it in place of the missing one.
  Result<> restart_from(Task& task, SavedState state);

  void count_applied(const Entry& entry) {
    ++entries_unsaved_;
    bytes_unsaved_ += entry.payload.size();
  }
  uint64_t entries_unsaved() const { return entries_unsaved_; }
  bool is_due() const;
  Result<> save(Task& task);
  /// Saves the state unless a snapshot without known damage covers `last` already.
  Result<> save_through(Task& task, LogIndex last);
  /// The state for a chunk's note; empty if it exceeds `max` bytes.
  Slice make_note(size_t max) const;

  /// See GroupEvents::make_snapshot() and on_compacted_snapshot().
  Result<std::pair<EntryId, Slice>> make_for_member(Task& task);
  Result<> install(Task& task, EntryId last, const Configuration& members, Slice state,
                   CompactedCopy records);
  bool is_installing() const { return installing_; }
  /// How often the log has begun to take another replica's snapshot.
  uint64_t installs() const { return installs_; }

 private:
  Result<> load_machine(const SavedState& state);
  Result<> rebuild_machine(Task& task);
  Result<> cut_and_rebuild(Task& task, SavedState& state, const LogFront& front);
  void adopt_tables(SavedState state);
  Result<> adopt_state(SavedState state);
  void outdate_snapshot();
  Result<> fetch(Task& task, const Configuration& bootstrap);
  /// A lower bound of a snapshot's size, but for the state machine.
  ByteCount snapshot_bytes_min() const;

  PartitionState& p_;
  Slice empty_machine_;  ///< The state machine's snapshot before any record.
  bool state_missing_ = false;
  bool installing_ = false;
  uint64_t installs_ = 0;
  uint64_t entries_unsaved_ = 0;  ///< Applied since the state was last saved.
  ByteCount bytes_unsaved_ = 0;
  bool outdated_ = false;  ///< The state has to be saved again.
};

}  // namespace taffrail
