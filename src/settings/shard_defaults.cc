#include "settings/shard_defaults.h"

#include <algorithm>

namespace taffrail {

void fit_to_machine(NodeConfig& config, const std::set<std::string>& given, uint32_t cores,
                    std::optional<uint32_t> stored) {
  const auto directories = static_cast<uint32_t>(config.data_dirs.size());
  if (!given.contains("node.shards"))
    config.shards = std::max(stored.value_or(std::min(cores, kDefaultShardsMax)), directories);
  // Four shards have the memory of one. More need some of their own, up to a bound for the node.
  const ByteCount memory = std::clamp(8_MiB * config.shards, 32_MiB, 128_MiB);
  if (!given.contains("storage.memory_bytes"))
    config.storage.memory = std::max(memory / config.shards, 1_MiB);
  if (!given.contains("limits.memory_bytes")) config.server.memory = memory;
  if (!given.contains("storage.wal_segment_bytes"))
    config.storage.wal_segment_bytes = std::max(64 / config.shards, 1u) * 1_MiB;
}

}  // namespace taffrail
