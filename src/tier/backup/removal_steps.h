// What the removal of expired backups and the purge of a line have in common.
#pragma once

#include "tier/backup/rule.h"
#include "tier/backup/steward.h"

namespace taffrail::tier::backup {

struct Permission {
  WallTime time;
  std::map<std::string, WallTime> listed;  ///< The manifests.
};

/// What every deletion here rests on. Errors: kBusy while retention is paused.
Result<Permission> obtain_permission(Task& task, const Steward& steward);

/// The usable backups, and the others that a restore from a source could find.
std::vector<BackupRecord> stored_backups(const Steward& steward, const Permission& permission);
/// By the id of a backup.
using Reasons = std::map<std::string, std::string>;
/// The backups that are needed whatever they hold.
Reasons needed_backups(Task& task, const Steward& steward);

/// Visits the manifests in any order, each with its item as its head. Returns the error of each
/// written backup that is missing or damaged.
Result<std::map<std::string, Error>> read_each(Task& task, const Steward& steward,
                                               const std::vector<BackupRecord>& backups,
                                               const std::function<void(const Manifest&)>& visit);
Result<> check_none_lost(const std::map<std::string, Error>& lost);

std::string line_folder(const Steward& steward, const LineKey& line);
/// The object which says that this line of the backup was purged.
std::string mark_key(const Steward& steward, const std::string& backup, const LineKey& line);
Result<bool> has_keys(Task& task, const Steward& steward, const std::string& prefix);
Result<> remove_key(Task& task, const Steward& steward, const std::string& key);
Result<> remove_keys(Task& task, const Steward& steward, const std::vector<std::string>& keys);
Result<> remove_folder(Task& task, const Steward& steward, const std::string& folder);

// purge.cc
/// Makes the items say what the bucket says about purges, and removes the marks of former backups.
Result<> recall_purged(Task& task, const Steward& steward, const Permission& permission);

/// Lets a pass go on past single objects that the store refuses, such as those under a legal hold.
class Refusals {
 public:
  /// Returns `done`, unless it is a refusal. Many in a row concern the whole store, and count.
  Result<> pass(const Result<>& done);
  /// The outcome of the pass.
  const Result<>& first() const { return first_; }

 private:
  Result<> first_;
  int in_row_ = 0;
};

}  // namespace taffrail::tier::backup
