// The journal of promises: each log's term, vote and membership, stored apart from the log, so that
// damage to the write-ahead log never rolls them back (I-S18).
//
//     frame queued --> write-ahead log synced --> first copy synced --> second copy synced
//                                                                       --> reported durable
//
// The journal follows the write-ahead log and is never ahead of it. So a write-ahead log that ends
// below the journal's sequence has lost what was synced. The copies are written one after the
// other, so a power cut harms one of them at most.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "storage/promise_format.h"
#include "storage/wal/wal.h"

namespace taffrail {

/// The names of the two copies in a shard's directory.
inline constexpr std::array<std::string_view, 2> kPromiseFiles = {"promises-1", "promises-2"};
/// An empty file beside them. It tells a directory that has lost both from one that never had any.
inline constexpr std::string_view kJournaledFile = "journaled";

/// What a start finds of the journal.
struct FoundPromises {
  /// False for a new directory, and for one that an older release wrote.
  bool expected = false;
  /// `logs` has every promise that was reported durable. Otherwise it is empty.
  bool complete = false;
  std::map<PartitionKey, Promise> logs;
  /// The write-ahead log was synced up to here.
  WalSequence covered;
  uint64_t next_batch = 1;
  /// Which copy was believed. The other one is overwritten first.
  size_t best = 1;
  /// Reports of copies that are missing or damaged, or that a crash met while they were written
  /// anew.
  std::vector<Damage> flaws;
};

/// Writes nothing. Errors: kIo; kUnsupported for a newer format.
Result<FoundPromises> read_promises(Task& task, Disk& disk, const StoreOptions& options);
/// One copy; a missing one has a flaw. Errors: as read_promises().
Result<PromiseScan> scan_promises(Task& task, Disk& disk, const std::string& path,
                                  const std::optional<WalOwner>& owner);

class Promises {
 public:
  Promises(Runtime& runtime, const StoreOptions& options, Wal& wal)
      : runtime_(runtime), options_(options), wal_(wal) {}

  /// Writes both copies anew with `logs`, which are as the synced write-ahead log has them, and
  /// starts following it. Errors: kIo, kNoSpace.
  Result<> start(Task& task, std::map<PartitionKey, Promise> logs, const FoundPromises& found = {});
  /// Notes what the frame that was queued last has changed. The write-ahead log reports nothing
  /// from that frame on as durable until both copies have the record.
  void record(PromiseRecord record);
  /// Call when Wal::synced() has moved.
  void on_synced();
  /// Call after Wal::close(). Writes what is left, and the sequence at which the log ends.
  void close(Task& task);

 private:
  struct Pending {
    WalSequence sequence;
    PromiseRecord record;
  };
  void run(Task& task);
  bool has_synced_record() const;
  Result<> catch_up(Task& task);
  Result<> write_batch(Task& task, const PromiseBatch& batch);
  Result<> write_anew(Task& task, WalSequence covered, size_t first_copy);
  Result<uint32_t> grow(Task& task, uint32_t needed);
  Result<> write_copy(Task& task, size_t copy, uint32_t at, std::string_view bytes);
  Result<> await_space(Task& task, const Error& full);

  Runtime& runtime_;
  const StoreOptions& options_;
  Wal& wal_;
  std::array<std::unique_ptr<File>, 2> copies_;
  PromiseFile file_;
  uint32_t end_ = 0;  ///< The sector where the next batch goes.
  uint64_t next_batch_ = 1;
  WalSequence covered_;
  std::map<PartitionKey, Promise> logs_;  ///< With the batch in flight.
  std::deque<Pending> pending_;           ///< Ascending; until both copies have them.
  Instant due_ = Instant::never();        ///< When the synced sequence is to be recorded.
  bool running_ = false;
  bool closing_ = false;
  WaitQueue work_;
  Scope scope_;
};

}  // namespace taffrail
