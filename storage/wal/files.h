// The files of a write-ahead log, and the space that is reserved for the next start.
//
//     made --> spare --> current --> held --> retired --> recycled as the spare, or removed
//
// Held files ascend by number, and the last one is written to. Every sector of a published file has
// a durable stamp before the writer gets it (W5). Nothing here knows what a group holds.
#pragma once

#include "storage/wal/wal.h"

namespace taffrail {

/// One file of the write-ahead log. Readers hold a reference: a segment in use is not recycled.
struct WalFile {
  uint64_t number = 0;
  std::string path;
  std::unique_ptr<File> file;
  uint64_t capacity = 0;  ///< Bytes that were written once and may be overwritten cheaply.
  uint64_t grown_to = 0;  ///< The same for a file that grew beyond the capacity in its header.
  uint64_t end = 0;       ///< Where the next group goes.
  WalSequence first;      ///< Sequence of its first group; 0 while it has none.
  bool recycled = false;  ///< Behind `end` lies what it held under an earlier number.
};

class WalFiles {
 public:
  /// Files are numbered from `next_segment`. `writer` is notified when leaves_segment() may hold.
  WalFiles(Runtime& runtime, const StoreOptions& options, const Wal::Listener& listener,
           WaitQueue& writer, WalStats& stats, uint64_t next_segment)
      : runtime_(runtime),
        options_(options),
        listener_(listener),
        writer_(writer),
        stats_(stats),
        next_segment_(next_segment) {}

  /// Makes the first file, under a name that no start looks at. Errors: kIo, kNoSpace.
  Result<> make_first(Task& task);
  /// Gives that file its name. Errors: kIo.
  Result<> publish(Task& task);
  /// Keeps a spare and the reserve ready until it is cancelled. An error must fail the log.
  Result<> run_preparer(Task& task);
  /// These two wake the writer if it waits for a spare.
  void on_closing();
  void on_failed(const Error& error);

  const std::deque<std::shared_ptr<WalFile>>& held() const { return files_; }
  WalFile& current() const { return *files_.back(); }
  /// The size that a file must have to become the next spare.
  ByteCount spare_bytes() const;
  /// Waits until a group of `size` bytes has a file. Returns null if that is current(). Otherwise
  /// returns the spare: close current(), and call roll(). Errors: kIo, kCancelled; kNoSpace when
  /// closing.
  Result<const WalFile*> make_space(Task& task, uint64_t size);
  Result<> roll(Task& task, uint64_t size);
  /// Blank sectors are written between groups, and in proportion to them.
  void set_in_flight(bool in_flight);
  void allow_filling(ByteCount group_bytes);
  /// Lets go of the oldest `count` files, whose frames are durably marked as dead.
  void retire(size_t count);

  /// Gives up every file that holds bytes written so far. Writing moves to a new file as soon as
  /// one is ready, and the old ones are removed, not recycled, when they are released.
  void discard();
  /// How many of those files wait to be released; 0 while one of them is still written to.
  size_t discarded() const;
  /// The current file is discarded, and the next one is ready.
  bool leaves_segment() const;

  bool disk_full() const { return disk_full_; }
  /// Reports that another writer found this disk full. disk_full() holds until the write-ahead log
  /// has all the space it needs.
  void note_disk_full(const Error& error);
  /// Frees up to `bytes` of the space that is kept for a start. False if there is none. Errors:
  /// kIo.
  Result<bool> give_up_reserve(Task& task, ByteCount bytes);
  /// Reports the full disk, and frees `bytes` of the reserve if the rest is enough for a start.
  /// It is meant for writes that a deletion waits for. Errors: `full` if nothing was freed; kIo.
  Result<> lend_reserve(Task& task, ByteCount bytes, const Error& full);
  /// Whether a full disk can take `bytes` more of records behind the `queued` bytes, and still
  /// store deletions and start again (I-S11). If so, they count as taken.
  bool admit_records(ByteCount queued, ByteCount bytes);

 private:
  Result<> make_space(Task& task, WalFile& file, uint64_t size);
  Result<bool> grow_without_spare(Task& task, uint64_t size);
  Result<> grow(Task& task, WalFile& file, uint64_t to);
  Result<std::shared_ptr<WalFile>> make_file(Task& task, ByteCount capacity);
  Result<> fill_file(Task& task, WalFile& file);
  Result<ByteCount> await_turn_to_fill(Task& task);
  bool awaits_release() const;
  Result<std::shared_ptr<WalFile>> recycle(Task& task, std::shared_ptr<WalFile> old);
  bool keeps_retired() const;
  bool is_prepared() const;
  ByteCount reserve_wanted() const;
  ByteCount reserve_needed() const;
  Result<> prepare(Task& task);
  Result<> reuse_retired(Task& task);
  Result<> make_reserve(Task& task);
  Result<> make_spare(Task& task);
  Result<ByteCount> free_for_us(Task& task);

  Runtime& runtime_;
  const StoreOptions& options_;
  const std::string& directory_ = options_.directory;
  const Wal::Listener& listener_;
  WaitQueue& writer_;
  WalStats& stats_;
  std::deque<std::shared_ptr<WalFile>> files_;    ///< Oldest first; the last is written to.
  std::shared_ptr<WalFile> spare_;                ///< Prepared, for the next rotation.
  std::deque<std::shared_ptr<WalFile>> retired_;  ///< Released; to be recycled or removed.
  uint64_t next_segment_;
  uint64_t discarded_below_ = 0;  ///< See discard().
  /// Size of the file that keeps space for the next start, if it is as large as it was to be.
  ByteCount reserve_ = 0;
  ByteCount reserve_size_ = 0;  ///< Its size in any case.
  ByteCount admissible_ = 0;    ///< On a full disk, the further records that it would cover.
  ByteCount group_bytes_ = 0;   ///< The group that is being written, or waits for space.
  ByteCount free_bytes_ = 0;    ///< At the last look, less the records admitted since.
  Mutex resizing_reserve_;
  /// How many bytes the preparer may write before it waits for the next group.
  ByteCount fill_allowance_ = 0;
  Instant last_group_at_;
  bool published_ = false;
  bool in_flight_ = false;
  bool disk_full_ = false;
  bool starved_ = false;  ///< The disk is full, and nothing can be written without a spare.
  bool closing_ = false;
  std::optional<Error> failed_;
  WaitQueue may_fill_;  ///< The preparer waits for a group to end.
  WaitQueue prepare_;   ///< The preparer waits for something to prepare.
  WaitQueue prepared_;  ///< The writer waits for a spare.
};

/// Call at start before any write. Removes files that an earlier start did not publish and, on a
/// full disk, frees some of the reserve. On a small disk it lowers the segment size in `options`,
/// to leave most space for records.
Result<> make_space_for_start(Task& task, Disk& disk, StoreOptions& options);

}  // namespace taffrail
