// Where a log lives: its store, its number there, and its directory. The directory is made with the
// first file, so a short log has none.
#pragma once

#include "storage/store.h"

namespace taffrail {

/// The name of the file that Log::save_quarantine() writes, without the entry's index at its end.
inline constexpr std::string_view kQuarantineFilePrefix = "quarantine-";

class LogHome {
 public:
  LogHome(Store& store, PartitionKey key, uint32_t slot) : store_(store), key_(key), slot_(slot) {}

  Store& store() const { return store_; }
  const PartitionKey& key() const { return key_; }
  /// The log's position in Store::slots().
  uint32_t slot() const { return slot_; }
  const std::string& directory() const { return directory_; }
  /// Each returns when its change is durable. Errors: kIo, kNoSpace.
  Result<> make_directory(Task& task);
  Result<> remove_directory(Task& task);
  /// The entry that the quarantine file in the directory names.
  std::optional<LogIndex> quarantined_at() const { return quarantined_at_; }
  void set_quarantined_at(std::optional<LogIndex> index) { quarantined_at_ = index; }

 private:
  Store& store_;
  PartitionKey key_;
  uint32_t slot_;
  std::string directory_ = store_.options().directory + "/logs/" + key_.text();
  bool directory_made_ = false;
  std::optional<LogIndex> quarantined_at_;
};

}  // namespace taffrail
