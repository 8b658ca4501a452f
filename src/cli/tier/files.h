// The files through which a node reaches its bucket, and the buckets from which it restores.
#pragma once

#include <string>

#include "runtime/host.h"

namespace taffrail {
class BrokerContext;
struct TierConfig;
}  // namespace taffrail

namespace taffrail::cli {

/// Puts `directory`, which is empty or ends with a slash, before relative paths.
void resolve_tier_paths(TierConfig& config, const std::string& directory);
/// Lets the node read them through `host`, which outlives it.
void set_tier_files(BrokerContext& first_shard, Host& host);

}  // namespace taffrail::cli
