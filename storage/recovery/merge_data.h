// Brings a data file into a new shard when the number of shards changes.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "runtime/disk.h"

namespace taffrail {

class Store;

/// Makes the file of that number in `directory` hold all that `store` has in its own, beside what
/// it holds already. Two shards usually have links to one file. In a directory that was copied they
/// have a file each, and each has punched out the other's batches. The store's file is not changed.
/// The caller syncs `directory`. Errors: kIo, kNoSpace.
Result<> merge_data_file(Task& task, Disk& disk, Store& store, uint64_t number,
                         const std::string& directory);

}  // namespace taffrail
