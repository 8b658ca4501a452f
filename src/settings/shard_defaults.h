// The defaults that depend on the machine: how many shards a node has, and what each may take.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "settings/node_config.h"

namespace taffrail {

/// Every shard exchanges heartbeats with every shard of the other nodes, so more need asking for.
inline constexpr uint32_t kDefaultShardsMax = 16;

struct Machine {
  uint32_t cores = 1;
  std::optional<ByteCount> memory_limit = {};  ///< That of the node's container or service.
  ByteCount physical_memory = 0;               ///< 0 if it is not known.
  uint32_t nodes = 1;  ///< The nodes that share the memory and the limit, including this node.
};

/// Fills in the settings whose keys are not among `given`. `stored` is the number of shards that
/// the data directory has; nothing for a new one. Recent records get an eighth of the node's
/// memory, within bounds. The default budgets then shrink until all budgets together take half of
/// the node's part of the limit, or as far as they can.
void fit_to_machine(NodeConfig& config, const std::set<std::string>& given, const Machine& machine,
                    std::optional<uint32_t> stored);

/// The sum of the budgets for recent records, clients, compaction, the bucket and mirrors.
ByteCount budgeted_memory(const NodeConfig& config);
/// A warning if the budgets leave too little of the machine's limit for the rest of the node.
std::optional<std::string> find_memory_excess(const NodeConfig& config, const Machine& machine);

}  // namespace taffrail
