#include "storage/log/home.h"

#include "base/check.h"
#include "storage/checkpointer.h"

namespace taffrail {

Result<> LogHome::make_directory(Task& task) {
  if (directory_made_) return {};
  Disk& disk = store_.runtime().disk();
  TRY(disk.make_directory(task, directory_));
  TRY(disk.sync_directory(task, store_.options().directory + "/logs"));
  directory_made_ = true;
  return {};
}

Result<> LogHome::remove_directory(Task& task) {
  CHECK(store_.checkpointer().files_are_locked(), "one fiber at a time changes files");
  Disk& disk = store_.runtime().disk();
  if (!TRY(disk.exists(task, directory_))) return {};
  TRY(remove_log_directory(task, disk, directory_));
  return disk.sync_directory(task, store_.options().directory + "/logs");
}

}  // namespace taffrail
