// The defaults that depend on the machine: how many shards a node has, and what each may take.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "settings/node_config.h"

namespace taffrail {

/// Every shard exchanges heartbeats with every shard of the other nodes, so more need asking for.
inline constexpr uint32_t kDefaultShardsMax = 16;

/// Fills in the settings whose keys are not among `given`. `stored` is the number of shards that
/// the data directory has; nothing for a new one.
void fit_to_machine(NodeConfig& config, const std::set<std::string>& given, uint32_t cores,
                    std::optional<uint32_t> stored);

}  // namespace taffrail
