// The data files of one store. Long runs of batches are written there once, and stay: the
// write-ahead log and then the segments only name their places. All logs share the files.
//
//     current --full--> sealed --nothing names it--> spare --> current, under a new number
//                                  (reclaimer.h)       +-----> removed
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "storage/segment/data_format.h"
#include "storage/types.h"

namespace taffrail {

class DataFiles {
 public:
  DataFiles(Runtime& runtime, const StoreOptions& options)
      : runtime_(runtime), options_(options), directory_(options.directory + "/data") {}

  /// Finds the files of earlier starts. `start` is a number that none of those had. Errors: kIo.
  Result<> load(Task& task, uint64_t start);
  /// Every release that may open this store reads data files.
  void allow() { allowed_ = true; }
  bool allowed() const { return allowed_; }
  bool takes_runs() const {
    return allowed_ && options_.data_file_bytes > 0 && runtime_.now() >= rests_until_;
  }

  struct Run {
    RunHeader header;  ///< write() fills in the place.
    std::span<const ByteView> batches;
  };
  /// Returns when the runs are durable (I-S14). One call at a time. Errors: kNoSpace and
  /// kUnsupported, which do no harm; kIo.
  Result<> write(Task& task, std::span<Run> runs);
  /// By this process.
  ByteCount written_bytes() const { return written_bytes_; }

  /// As read_damaged(). A missing file reads as an empty one.
  Result<Slice> read(Task& task, const DataPlace& place);
  /// Errors: kCorrupt, with file and position; kIo.
  Result<Slice> read_verified(Task& task, const PlacedBatch& batch);
  /// A file for Connection::send_file, which is never written again (I-S15). Errors: kNotFound,
  /// kIo.
  Result<std::shared_ptr<File>> lend(Task& task, uint64_t number);
  /// Gives a file one more name in `directory`, or a copy where there are no links. Does nothing if
  /// the file is missing or the name exists. The caller syncs the directory. Errors: kIo, kNoSpace.
  Result<> share(Task& task, uint64_t number, const std::string& directory);

  /// A place in this file is gone, durably.
  void release(uint64_t number);
  /// A place is gone from memory. A start may find it until the next checkpoint is through.
  void release_after_checkpoint(uint64_t number);
  /// Around a checkpoint, which makes durable all that the logs did before it began.
  uint64_t begin_checkpoint() { return checkpoint_++; }
  void end_checkpoint(uint64_t begun) { checkpoint_done_ = std::max(checkpoint_done_, begun); }

  bool contains(uint64_t number) const { return files_.contains(number); }
  std::vector<uint64_t> numbers() const;
  std::string path_of(uint64_t number) const { return directory_ + "/" + data_file_name(number); }

 private:
  friend class Reclaimer;
  struct State {
    std::shared_ptr<File> handle;  ///< Null while it is closed. Readers and answers hold it too.
    uint64_t awaited_checkpoint = 0;
    bool inherited = true;  ///< An earlier process wrote it.
    bool reusable = false;  ///< This process wrote it, punched nothing and sent nothing.
    bool is_held() const { return handle.use_count() > 1; }
  };
  struct Spare {
    uint64_t number;
    bool reusable;
    Instant since;
  };

  Result<std::shared_ptr<File>> open(Task& task, uint64_t number);
  void keep_open(uint64_t number, std::unique_ptr<File> file);
  Result<> append(Task& task, std::span<Run> runs);
  Result<> begin_file(Task& task);
  Result<std::unique_ptr<File>> create(Task& task, uint64_t number);
  void seal();

  Runtime& runtime_;
  const StoreOptions& options_;
  const std::string directory_;
  bool allowed_ = false;
  bool directory_made_ = false;
  bool writing_ = false;
  Instant rests_until_;
  uint64_t next_number_ = 1;
  uint64_t current_ = 0;  ///< 0: the next write begins a file.
  uint64_t current_end_ = 0;
  Instant current_since_;
  ByteCount written_bytes_ = 0;
  uint64_t checkpoint_ = 1;
  uint64_t checkpoint_done_ = 0;
  std::map<uint64_t, State> files_;  ///< Without the spares.
  std::deque<uint64_t> opened_;      ///< Oldest first.
  std::set<uint64_t> suspects_;      ///< Sealed files that may have dead bytes.
  std::deque<Spare> spares_;         ///< Oldest first.
  WaitQueue changed_;                ///< The reclaimer waits here.
};

}  // namespace taffrail
