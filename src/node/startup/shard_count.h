// How many shards a data directory is for, and how many the node has: a start with another number
// moves the logs.
#pragma once

#include "base/result.h"
#include "node/startup/identity.h"
#include "runtime/runtime.h"
#include "settings/node_config.h"
#include "storage/types.h"

namespace taffrail {

/// Options for the store of one shard.
StoreOptions store_options(const NodeConfig& config, const NodeIdentity& identity, ShardId shard);

/// Reshards the directory to `runtime`'s shard count and updates its `identity`
/// (storage/recovery/reshard.h). After a crash at any step the next start resumes, with any shard
/// count. `options`: of any of the shards. The caller holds the directory's lock, and no shard is
/// open. Errors: of storage; the message says what the node can be started with.
Result<> match_shards(Task& task, Runtime& runtime, NodeIdentity& identity,
                      const StoreOptions& options);

}  // namespace taffrail
