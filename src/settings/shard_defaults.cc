#include "settings/shard_defaults.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

namespace taffrail {
namespace {

/// A new node has at most one shard for so much of its limit: each has threads and buffers.
constexpr ByteCount kLimitPerShard = 64_MiB;
/// The most that a shard keeps of recent records by default. The first use of each page costs a
/// page fault, so a larger cache would slow a new broker for longer.
constexpr ByteCount kRecentPerShardMax = 128_MiB;

uint32_t shards_with_bucket(const NodeConfig& config) {
  return config.tier.url.empty() ? 0 : config.shards;
}

uint32_t shards_with_sources(const NodeConfig& config) {
  return config.mirror.sources_dir.empty() ? 0 : config.shards;
}

// The other half is for what no budget counts: the program, partitions, groups and the page cache.
void shrink_default_budgets(NodeConfig& config, const std::set<std::string>& given,
                            ByteCount limit) {
  struct Budget {
    const char* key;
    ByteCount& bytes;
    uint32_t times;
  };
  const std::array budgets{
      Budget{"storage.memory_bytes", config.storage.memory, config.shards},
      Budget{"tier.memory_bytes", config.tier.memory, shards_with_bucket(config)},
      Budget{"mirror.memory_bytes", config.mirror.memory, shards_with_sources(config)},
      Budget{"limits.memory_bytes", config.server.memory, 1},
      Budget{"storage.compaction_memory_bytes", config.storage.compaction_memory, 1}};
  ByteCount left = limit / 2;
  ByteCount wanted = 0;
  for (const auto& [key, bytes, times] : budgets) {
    if (given.contains(key))
      left -= std::min(left, bytes * times);
    else
      wanted += bytes * times;
  }
  // The first has the highest minimum, so the others share what it leaves.
  for (const auto& [key, bytes, times] : budgets) {
    if (given.contains(key) || times == 0 || wanted <= left) continue;
    const ByteCount share = std::max(bytes * left / wanted, 1_MiB);
    wanted -= bytes * times;
    left -= std::min(left, share * times);
    bytes = share;
  }
}

}  // namespace

void fit_to_machine(NodeConfig& config, const std::set<std::string>& given, const Machine& machine,
                    std::optional<uint32_t> stored) {
  const auto directories = static_cast<uint32_t>(config.data_dirs.size());
  const ByteCount limit = machine.memory_limit.value_or(UINT64_MAX) / machine.nodes;
  const auto most =
      static_cast<uint32_t>(std::clamp<ByteCount>(limit / kLimitPerShard, 1, kDefaultShardsMax));
  if (!given.contains("node.shards"))
    config.shards = std::max(stored.value_or(std::min(machine.cores, most)), directories);
  // Four shards have the memory of one. More need some of their own, up to a bound for the node.
  const ByteCount memory = std::clamp(8_MiB * config.shards, 32_MiB, 128_MiB);
  const ByteCount eighth = std::min(machine.physical_memory / machine.nodes, limit) / 8;
  if (!given.contains("storage.memory_bytes"))
    config.storage.memory =
        std::clamp(std::max(memory, eighth) / config.shards, 1_MiB, kRecentPerShardMax);
  if (!given.contains("limits.memory_bytes")) config.server.memory = memory;
  if (!given.contains("storage.compaction_memory_bytes"))
    config.storage.compaction_memory = std::min(64_MiB * config.shards, 128_MiB);
  if (!given.contains("storage.wal_segment_bytes"))
    config.storage.wal_segment_bytes = std::max(64 / config.shards, 1u) * 1_MiB;
  // Any client may create a queue, but most nodes have none. So queues take nothing from the
  // budgets.
  if (!given.contains("share.memory_bytes"))
    config.queues.memory =
        std::min(config.queues.memory, std::max(limit / 8 / config.shards, 1_MiB));
  shrink_default_budgets(config, given, limit);
}

ByteCount budgeted_memory(const NodeConfig& config) {
  return config.storage.memory * config.shards + config.server.memory +
         config.storage.compaction_memory + config.tier.memory * shards_with_bucket(config) +
         config.mirror.memory * shards_with_sources(config);
}

std::optional<std::string> find_memory_excess(const NodeConfig& config, const Machine& machine) {
  const ByteCount budgeted = budgeted_memory(config);
  if (!machine.memory_limit || budgeted <= *machine.memory_limit / 4 * 3) return std::nullopt;
  std::string others;
  if (shards_with_bucket(config) > 0)
    others += fmt::format("tier.memory_bytes ({} each), ", config.tier.memory);
  if (shards_with_sources(config) > 0)
    others += fmt::format("mirror.memory_bytes ({} each), ", config.mirror.memory);
  return fmt::format(
      "storage.memory_bytes ({} for each of {} shards), {}limits.memory_bytes ({}) and "
      "storage.compaction_memory_bytes ({}) come to {} MiB, and the cgroup allows {} MiB in all. "
      "The node may be killed under load; lower them to half of the limit, or raise the limit",
      config.storage.memory, config.shards, others, config.server.memory,
      config.storage.compaction_memory, budgeted / 1_MiB, *machine.memory_limit / 1_MiB);
}

}  // namespace taffrail
