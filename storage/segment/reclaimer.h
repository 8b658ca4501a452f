// Gives back the space in data files that nothing names any more (I-S16): whole files, and later
// the dead ranges between live ones.
//
// Nothing is counted. A wrong count would lose a partition on all replicas at once, so each
// decision asks the logs for their places.
#pragma once

#include <map>
#include <vector>

#include "runtime/runtime.h"
#include "storage/segment/data_files.h"

namespace taffrail {

class Store;

class Reclaimer {
 public:
  Reclaimer(Store& store, Runtime& runtime);

  void start();
  void stop(Task& task);

 private:
  void run(Task& task);

  Result<bool> round(Task& task);
  bool is_settled(uint64_t number) const;
  std::vector<DataPlace> live_places(uint64_t number, size_t enough) const;
  Result<bool> may_hold_missing_entries(Task& task, uint64_t number);
  Result<> judge(Task& task, uint64_t number);
  Result<bool> punch(Task& task, uint64_t number);
  Result<> remove(Task& task, uint64_t number);

  Store& store_;
  DataFiles& data_;
  Runtime& runtime_;
  const StoreOptions& options_;
  std::map<uint64_t, Instant> punch_at_;  ///< Live files that may have dead ranges.
  /// Files that are kept for the sake of one run, whose log misses these entries.
  std::map<uint64_t, RunHeader> kept_for_;
  Instant space_seen_at_;
  bool short_of_space_ = false;      ///< Holes are punched at once, and without pauses.
  uint64_t awaited_checkpoint_ = 0;  ///< The last round found a file that waits for this one.
  Instant awaited_since_;
  Scope scope_;
};

}  // namespace taffrail
