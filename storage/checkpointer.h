// The background fiber of a store: moves committed entries to segments, syncs those, releases the
// write-ahead log below, and unlinks what lies below the logs' starts.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "base/result.h"
#include "runtime/disk.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "storage/wal/wal.h"

namespace taffrail {

class Segment;
class Store;

class Checkpointer {
 public:
  Checkpointer(Store& store, Runtime& runtime) : store_(store), runtime_(runtime) {}

  void start();
  /// Ends the fiber; what it was doing is finished or left for the next start.
  void stop(Task& task);

  void want_flush(uint32_t slot);
  /// Also if they are less than a chunk.
  void want_flush_through(uint32_t slot, LogIndex index);
  void want_unlink(uint32_t slot);
  /// Store::erase_dropped_by().
  void want_erasure(Instant time);
  /// Something became durable, or the write-ahead log grew: there may be work.
  void poke() { work_.notify_one(); }
  bool wants_unlink() const { return !unlink_.empty(); }
  /// Since start(), and before stop().
  bool is_running() const { return running_; }
  /// The oldest write-ahead segment is due to be released.
  bool holds_too_many() const;
  /// Above this many write-ahead segments, releasing the oldest takes priority.
  size_t segments_max() const;
  /// A start would replay so many frames, or verify so much in data files, that a release is due.
  bool is_start_long() const;
  /// Data files are written faster than releases follow.
  bool is_far_behind() const;

  /// Hold this while you change a log's files: it protects the files and segment lists of all logs
  /// of the store against a second writer, across its waits for the disk.
  Result<Mutex::Lock> lock_files(Task& task) { return files_.lock(task); }
  /// As lock_files(), but callers that wait at the same time get the lock together, so that their
  /// syncs overlap. Each may only replace a snapshot, and holds SnapshotFile::lock() for it.
  Result<std::shared_ptr<Mutex::Lock>> share_files(Task& task);
  bool files_are_locked() const { return files_.is_held(); }

  /// Removes the file of a segment that no list holds any more. A large file is truncated in steps
  /// once it has no readers: otherwise the last close frees it all, in time proportional to its
  /// size, and blocks every sync meanwhile. Errors: kIo.
  Result<> remove(Task& task, std::shared_ptr<Segment> segment);

  /// Store::checkpoint().
  Result<> checkpoint(Task& task);
  /// Syncs the segments, and returns when a start would find every log as it is now.
  Result<> save_states(Task& task);

 private:
  void run(Task& task);
  bool has_work() const;
  Result<> round(Task& task);
  Result<> flush(Task& task, uint32_t slot, std::optional<LogIndex> up_to);
  Result<> release(Task& task, const Wal::Oldest& oldest);
  Result<> sync_all(Task& task);
  Result<> release_below(Task& task, const Wal::Oldest& oldest);
  Result<> release_all(Task& task);
  ByteCount data_bytes_kept() const;
  size_t segments_worth_keeping() const;
  void run_removal(Task& task);

  Store& store_;
  Runtime& runtime_;
  /// Write-ahead segments to hold before releasing the oldest. Raised above kept_ if a release
  /// gained little: more than half was live and uncommitted, and would be copied forward endlessly.
  size_t limit_ = 0;
  size_t kept_ = 0;              ///< segments_worth_keeping() at the last release.
  ByteCount copied_bytes_ = 0;   ///< Copied forward during the current release.
  ByteCount data_released_ = 0;  ///< DataFiles::written_bytes() at the last release_all().
  bool running_ = false;
  Instant erase_at_ = Instant::never();
  std::set<uint32_t> flush_;
  std::map<uint32_t, LogIndex> flush_through_;
  std::set<uint32_t> unlink_;
  /// Removed, and still as large as it was.
  struct Removed {
    std::shared_ptr<Segment> segment;
    std::unique_ptr<File> file;
  };
  std::deque<Removed> removed_;
  bool removing_ = false;
  Mutex files_;
  Mutex next_sharer_;  ///< Held by the one caller of share_files() that waits for files_.
  std::weak_ptr<Mutex::Lock> shared_;
  uint64_t times_shared_ = 0;
  WaitQueue work_;
  Scope scope_;
};

}  // namespace taffrail
