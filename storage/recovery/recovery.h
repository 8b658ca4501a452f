// Recovery on opening a store: read, classify damage and rewrite into fresh files before serving.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "runtime/runtime.h"
#include "storage/log/parts.h"
#include "storage/promises.h"
#include "storage/wal/scan.h"

namespace taffrail {

/// A marker file in `damaged` and in `wal`: damage may have destroyed whole logs before the
/// directory had a journal of promises (docs/internals/formats.md,
/// "A node's directory").
inline constexpr std::string_view kLogsLostFile = "logs-lost";
/// Durably writes whichever of these files is missing.
Result<> write_logs_lost(Task& task, Disk& disk, const std::string& directory);
Result<bool> logs_were_lost(Task& task, Disk& disk, const std::string& directory);
/// The partition that owns the segment directory `name`; nothing for any other name.
std::optional<PartitionKey> parse_log_directory(std::string_view name);

class Recovery {
 public:
  /// `options` and `report` are the store's. Recovery lowers the sizes in `options` on a small
  /// disk.
  Recovery(Store& store, StoreOptions& options, RecoveryReport& report)
      : store_(store), runtime_(store.runtime()), options_(options), report_(report) {}

  /// Leaves the store with its logs and a running write-ahead log. Safe to repeat after a crash at
  /// any step.
  Result<> run(Task& task);
  /// True if damage may have destroyed logs that no journal lists.
  bool logs_lost() const { return logs_lost_; }

 private:
  /// One log, rebuilt from its frames.
  struct Replay {
    bool alive = false;
    bool deleted = false;  ///< A frame says so.
    bool damaged = false;  ///< The frames contradict each other.
    LogState state;
    /// Ascending by index; may have gaps where frames were lost.
    std::vector<ScannedFrame*> entries;
  };
  Result<Replay> replay(const PartitionKey& key, std::vector<ScannedFrame*>& frames);
  Result<> read_wal(Task& task);
  Result<> remove_needless(Task& task);
  Result<> check_promises() const;
  bool is_of_a_deleted_log(const WalFrame& frame) const;
  void list_logs(std::map<PartitionKey, Replay>& replays);
  void restore_promise(Log& log, const LogState& state, bool lossy, bool possibly_longer);
  Result<> start_journal(Task& task);
  Result<> restore_all(Task& task, std::map<PartitionKey, Replay>& replays);
  Result<> restore(Task& task, Log& log, Replay& replay);
  Result<std::optional<EntryId>> restore_entries(Task& task, Log& log, const Replay& replay,
                                                 bool damaged, bool salvaged);
  bool may_keep_holes(const Log& log, const Replay& replay) const;
  Result<> restore_gap_before(Task& task, Log& log, const WalFrame& next, bool& in_hole);
  Result<> verify_placed(Task& task, const Log& log, ScannedFrame& entry);
  Result<> restore_entry(Task& task, LogTail& tail, ScannedFrame& entry);
  Result<> find_missing_data(Task& task, const Log& log, LogIndex first, RecoveredFiles& files);
  Result<> keep_data_of(Task& task, const std::string& segment, const PartitionKey& key);
  Result<> keep_unnamed_data(Task& task);
  Result<> keep_data(Task& task, const std::set<uint64_t>& files);
  Result<bool> salvage_chunks(Task& task, const Log& log, LogState& state);
  Result<bool> salvage_segment(Task& task, const Log& log, LogIndex first, LogState& state);
  Result<> set_end_aside(Task& task, const Segment& segment, const PartitionKey& key,
                         uint64_t from);
  Result<RecoveredFiles> open_files(Task& task, Log& log, const LogState& state);
  void find_lost_segments(const Log& log, const LogState& state, RecoveredFiles& files);
  Result<> open_patches(Task& task, const Log& log, const LogState& state,
                        const std::vector<LogIndex>& patches, RecoveredFiles& files);
  Result<std::shared_ptr<CompactedFile>> open_compacted(Task& task, const Log& log,
                                                        const CompactionState& state);
  Result<> remove_unnamed_compacted(Task& task);
  Result<> judge_directories(Task& task);
  bool doubtful() const;
  Result<> set_aside(Task& task, const std::string& file, const PartitionKey& key,
                     const std::string& name);
  Result<> keep_damaged(Task& task);
  Result<> remove_old(Task& task);
  void rewrite();

  Store& store_;
  Runtime& runtime_;
  StoreOptions& options_;
  RecoveryReport& report_;
  bool logs_lost_ = false;
  WalScan scan_;
  FoundPromises journal_;
  std::vector<PartitionKey> deleted_;  ///< Logs whose deletion has not reached the journal.
  std::set<uint64_t> kept_data_;       ///< Data files that got a link in `damaged`.
  std::set<uint64_t> cut_off_data_;    ///< Data files with damaged or unconnected entries.
  /// Compacted files, and their indexes, that the state of their log does not name.
  std::vector<std::pair<Log*, std::string>> unnamed_compacted_;
  std::set<std::string> to_move_;  ///< Damaged segments of which the disk has no space for copies.
};

}  // namespace taffrail
