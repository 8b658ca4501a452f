// All that one shard keeps on one disk: a write-ahead log, and the logs above it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "runtime/runtime.h"
#include "storage/log/log.h"
#include "storage/segment/data_files.h"
#include "storage/types.h"
#include "storage/wal/wal.h"

namespace taffrail {

class Checkpointer;
class Promises;
class Reclaimer;
class TailCache;

/// An empty file of this name marks the directory of a log that is being deleted.
inline constexpr const char* kRemovalMarker = "deleted";
/// Removes the directory with its files. The marker goes last, also after a crash.
Result<> remove_log_directory(Task& task, Disk& disk, const std::string& directory);

/// Opening recovers: what the write-ahead log holds is read, judged (recovery()), written into
/// fresh segments and synced, before open() returns. Nothing that open() reports can be lost by the
/// next crash.
class Store final : private Wal::Listener {
 public:
  /// `runtime` outlives the store. The caller holds the lock of the data directory.
  /// Errors: kIo, kNoSpace; kUnsupported for files of a newer format, by name; kCorrupt for files
  /// that belong to another disk, and if the write-ahead log and both copies of the journal of
  /// promises are damaged. Other damage is not an error: see recovery(). `on_failed` is called
  /// once when a write or sync failed, perhaps within this call already; must not wait. Without it
  /// the node stops (Runtime::stop_node).
  static Result<std::unique_ptr<Store>> open(
      Task& task, Runtime& runtime, StoreOptions options,
      std::move_only_function<void(const Error&)> on_failed = nullptr);
  /// After close(), or after a crash unwound the fibers.
  ~Store() override;

  const RecoveryReport& recovery() const { return recovery_; }
  const StoreOptions& options() const { return options_; }

  /// Whether a log may have existed before this start; see create_log().
  enum class Past : uint8_t { kNone, kPossible };
  /// An empty log. If it may have existed, and damage took logs before the directory had a journal
  /// of promises, what it promised is not known: it begins possibly_longer() and with a doubtful
  /// hard state. Errors: kExists. Survives once wal().wait_durable(log.last_sequence()) returned.
  /// `joined`: LogPromise::joined().
  Result<Log*> create_log(const PartitionKey& key, Past past = Past::kNone, int64_t joined = 0);
  /// The disk has gone back in time, so every log becomes possibly_longer(), with a doubtful hard
  /// state. That survives once all that is queued is durable.
  void doubt_all();
  /// The same for one log.
  void doubt(const Log& log);
  /// While this is set, create_log() assumes that the logs which may have existed were lost.
  void set_lacks_logs(bool lacks) { lacks_logs_ = lacks; }
  /// Null if it does not exist. The log lives until remove_log() or the store ends.
  Log* find_log(const PartitionKey& key);
  /// Returns when neither a crash nor a restart brings it back. No reader of it may be waiting.
  /// Errors: kNotFound; kIo.
  Result<> remove_log(Task& task, const PartitionKey& key);
  /// Ascending by key.
  std::vector<Log*> logs();

  Wal& wal() { return *wal_; }
  DataFiles& data_files() { return data_; }
  /// Long runs go to data files from now on, if the options say so. A release without data files
  /// cannot open the store afterwards.
  void allow_data_files();
  /// Hold this during a pass of compaction: the shard has memory for one map of keys.
  Result<Mutex::Lock> lock_compaction(Task& task);
  /// Whether a pass has been waiting for that for ten seconds, or the present one did.
  bool is_compaction_late() const;
  /// Has the log's committed entries moved to segments, even if they are few. Does not wait.
  void flush_committed(const Log& log);
  /// Asks that the entries which logs have durably dropped leave the files of the write-ahead log.
  /// That begins at `time` at the latest, and calls before then share the work. Does not wait.
  void erase_dropped_by(Instant time);

  /// Reports that a job was not begun, because it needs this many more free bytes.
  void report_missing_bytes(ByteCount bytes) { missing_ = {bytes, runtime_.now() + 1_s}; }
  /// What was reported within the last second, or 0.
  ByteCount missing_bytes() const { return runtime_.now() < missing_.second ? missing_.first : 0; }

  /// Called whenever Wal::durable() may have moved, with what is durable now. Must not wait. One
  /// hook.
  void on_durable(std::move_only_function<void(WalSequence)> hook) {
    durable_hook_ = std::move(hook);
  }
  /// Called when a read met damage in a segment: Log::holes() has grown, or the compacted file is
  /// damaged. Must not wait. One hook.
  void on_hole(std::move_only_function<void(const PartitionKey&)> hook) {
    hole_hook_ = std::move(hook);
  }

  /// Moves everything committed to segments, syncs them, and releases all of the write-ahead log
  /// that is not needed any more. Runs by itself in the background; here for shutdown and for
  /// tests.
  Result<> checkpoint(Task& task);
  /// Ends the fibers in order; everything queued is durable afterwards unless the log has failed.
  void close(Task& task);

  bool failed() const { return wal_->failed(); }

  // --- The parts that the logs and the background fibers share. ---

  Runtime& runtime() const { return runtime_; }
  TailCache& cache() { return *cache_; }
  Checkpointer& checkpointer() { return *checkpointer_; }
  Promises& promises() { return *promises_; }
  /// The logs by LogHome::slot(); null where a log was removed.
  const std::vector<LogParts*>& slots() const { return slots_; }
  LogParts& parts_of(const Log& log) { return *logs_.at(log.key()); }
  size_t log_count() const { return logs_.size(); }
  /// Calls the hook of on_hole().
  void report_hole(const PartitionKey& key);

  // --- For recovery. ---

  /// Creates the write-ahead log and the journal of promises, and starts neither.
  void create_writers(WalSequence next, uint64_t next_segment);
  /// Adds an empty log, and writes nothing.
  LogParts& add_log(const PartitionKey& key);

 private:
  Store(Runtime& runtime, StoreOptions options);

  void on_placed(const WalFrame& frame, WalPosition at) override;
  void on_synced() override;
  void on_durable(WalSequence sequence) override;
  Pace pace() const override;
  ByteCount unflushed_bytes() const override;
  bool releases_soon() const override;
  void on_failed(const Error& error) override;

  Runtime& runtime_;
  StoreOptions options_;
  RecoveryReport recovery_;
  DataFiles data_{runtime_, options_};
  std::map<PartitionKey, std::unique_ptr<LogParts>> logs_;
  std::vector<LogParts*> slots_;  ///< By slot; null where a log was removed.
  bool logs_lost_ = false;        ///< Damage may have taken logs that no journal lists.
  bool lacks_logs_ = false;
  std::unique_ptr<TailCache> cache_;
  std::move_only_function<void(WalSequence)> durable_hook_;
  std::move_only_function<void(const Error&)> failed_hook_;
  std::move_only_function<void(const PartitionKey&)> hole_hook_;
  std::pair<ByteCount, Instant> missing_;
  std::multiset<Instant> compactions_waiting_since_;
  bool was_compaction_late_ = false;
  Mutex compaction_;
  std::unique_ptr<Wal> wal_;
  std::unique_ptr<Promises> promises_;
  std::unique_ptr<Checkpointer> checkpointer_;
  std::unique_ptr<Reclaimer> reclaimer_;
};

}  // namespace taffrail
