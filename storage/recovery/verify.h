// Verifies a store that is not open, and changes nothing.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "runtime/runtime.h"
#include "storage/types.h"

namespace taffrail {

/// Reads every entry and snapshot that the logs still need. Returns a description of each damage to
/// the write-ahead log, and of the first damage to each log. A torn write, a corrected bit and
/// damage that has been repaired do not count. The caller holds the lock of the data directory.
/// Errors: kIo, kUnsupported, kCancelled; kCorrupt if the files belong to another disk.
Result<std::vector<std::string>> verify_store(Task& task, Runtime& runtime,
                                              const StoreOptions& options);

}  // namespace taffrail
