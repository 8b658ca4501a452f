#include "node/balance/usage_survey.h"

#include <algorithm>
#include <memory>

#include "api/trash.h"
#include "base/key_bytes.h"
#include "consensus/driver/driver.h"
#include "runtime/remote.h"
#include "runtime/sync.h"
#include "storage/compaction/compacted_file.h"
#include "storage/store.h"

namespace taffrail {
namespace {

constexpr Duration kUsageTimeout = 2_s;

enum ReplicaFlags : uint8_t { kLeads = 1, kVotersInSync = 2, kHasDamage = 4 };

struct ShardUsage {
  uint32_t directory = 0;
  bool has_failed = false;
  bool is_full = false;
  std::optional<DiskSpace> space;
  std::string replicas;  ///< Encoded.
  std::string gaps;      ///< Encoded.
  ByteCount trash_bytes = 0;
  std::vector<PartitionKey> strays;
};

void write_replica_usage(ByteWriter& out, const Partition& partition) {
  const RaftGroup* group = partition.group();
  if (group == nullptr) return;
  uint8_t flags = group->trouble().empty() ? 0 : kHasDamage;
  if (partition.is_leader() && group->commit_is_current()) {
    flags |= kLeads;
    const std::vector<BrokerId> in_sync = partition.in_sync();
    if (std::ranges::all_of(group->configuration().voters, [&](const ReplicaId& voter) {
          return std::ranges::count(in_sync, voter.node) > 0;
        }))
      flags |= kVotersInSync;
  }
  write_key(out, partition.key());
  out.u64(partition.log().payload_bytes());
  out.u8(flags);
}

void write_replica_gaps(ByteWriter& out, const Partition& partition) {
  if (partition.group() == nullptr) return;
  EntryRanges gaps = damaged_entries(partition);
  const LogIndex end = partition.log().last_index() + 1;
  gaps.emplace_back(gaps.empty() ? end : std::max(end, gaps.back().second), kAfterAllEntries);
  for (const auto& [first, after] : gaps) {
    write_key(out, partition.key());
    out.i64(first.value);
    out.i64(after.value);
  }
}

// The sizes are read before the free space, so bytes that arrive in between count twice.
ShardUsage usage_of_shard(Task& task, BrokerContext& shard, const std::vector<PartitionKey>& keys,
                          bool all_leaders) {
  ShardUsage usage;
  usage.directory = shard.runtime().directory();
  usage.has_failed = !shard.directory_failure().empty() || shard.store() == nullptr;
  if (usage.has_failed) return usage;
  usage.is_full = shard.store()->wal().disk_full();
  usage.trash_bytes = shard.trash().size_bytes();
  usage.strays = shard.trash().strays();
  ByteWriter out;
  ByteWriter gaps;
  for (const PartitionKey& key : keys)
    if (const Partition* partition = shard.find_partition(key)) {
      write_replica_usage(out, *partition);
      write_replica_gaps(gaps, *partition);
    }
  usage.gaps = as_text(gaps.view());
  if (all_leaders)
    for (const Partition* partition : shard.partitions())
      if (partition->is_leader()) write_replica_usage(out, *partition);
  usage.replicas = as_text(out.view());
  if (!shard.runtime().is_first_of_directory()) return usage;
  if (const auto space = shard.runtime().disk().space(task)) usage.space = *space;
  return usage;
}

// The answer is taken whole or not at all.
void add_usage(Usage& usage, BrokerId broker, ByteView answer) {
  constexpr size_t kReplicaUsageBytes = 20 + 8 + 1;
  constexpr size_t kGapBytes = 20 + 8 + 8;
  ByteReader in(answer);
  std::vector<DiskUsage> disks(in.u8());
  for (DiskUsage& disk : disks) disk = {in.u64(), in.u64(), in.u8() != 0};
  ByteReader replicas(in.sized());
  ByteReader gaps(in.sized());
  // Versions before 0.5 neither send this list nor read it.
  ByteReader strays(in.left() > 0 ? in.sized() : ByteView());
  if (!in.ok() || replicas.left() % kReplicaUsageBytes != 0 || gaps.left() % kGapBytes != 0 ||
      strays.left() % 20 != 0)
    return;
  while (strays.left() > 0) usage.strays.emplace(broker, read_key(strays));
  while (gaps.left() > 0) {
    EntryRanges& ranges = usage.partitions[read_key(gaps)].gaps[broker];
    const LogIndex first(gaps.i64());
    const LogIndex end(gaps.i64());
    // A partition that was named twice is reported twice.
    if (ranges.empty() || first >= ranges.back().second) ranges.emplace_back(first, end);
  }
  usage.disks[broker] = std::move(disks);
  while (replicas.left() > 0) {
    PartitionUsage& partition = usage.partitions[read_key(replicas)];
    const ByteCount size = replicas.u64();
    const uint8_t flags = replicas.u8();
    partition.is_damaged = partition.is_damaged || (flags & kHasDamage) != 0;
    // A deposed leader may not know it yet. Its log is the shorter one.
    if ((flags & kLeads) != 0 && size >= partition.size.value_or(0)) {
      partition.size = size;
      partition.leader = broker;
      partition.is_in_sync = (flags & kVotersInSync) != 0;
      partition.is_leader_damaged = (flags & kHasDamage) != 0;
    } else {
      partition.copies.emplace_back(broker, size);
    }
  }
}

}  // namespace

EntryRanges damaged_entries(const Partition& partition) {
  const Log& log = partition.log();
  EntryRanges damaged;
  if (partition.awaits_producer_table())
    damaged.emplace_back(kSnapshotAsEntry, kSnapshotAsEntry + 1);
  if (log.compacted() && log.compacted()->damaged())
    damaged.emplace_back(log.first_stored(), log.first_index());
  for (const auto& hole : common_entries(log.holes(), {{log.first_index(), kAfterAllEntries}}))
    damaged.push_back(hole);
  return damaged;
}

Result<Chain> serve_usage(Task& task, BrokerContext& broker, ByteView question) {
  ByteReader in(question);
  const bool all_leaders = in.u8() != 0;
  const auto keys = std::make_shared<std::vector<PartitionKey>>();
  while (in.ok() && in.left() > 0) keys->push_back(read_key(in));
  if (!in.ok()) return fail(Errc::kCorrupt, "the request for a broker's usage is malformed");
  Runtime& runtime = broker.runtime();
  std::vector<Question<ShardUsage>> questions;
  for (uint32_t i = 0; i < runtime.shard_count(); ++i)
    broker.post(ShardId(i),
                [=, answer = questions.emplace_back(runtime).answer()](BrokerContext& shard) {
                  shard.run("node/usage", [=, &shard](Task& t) {
                    answer.give(shard.runtime(), usage_of_shard(t, shard, *keys, all_leaders));
                  });
                });
  const Instant deadline = runtime.now() + kUsageTimeout;
  std::vector<ShardUsage> directories(runtime.directory_count());
  std::string replicas;
  std::string gaps;
  ByteWriter strays;
  for (Question<ShardUsage>& asked : questions) {
    const ShardUsage shard = TRY(asked.wait(task, deadline));
    ShardUsage& directory = directories[shard.directory];
    directory.has_failed = directory.has_failed || shard.has_failed;
    directory.is_full = directory.is_full || shard.is_full;
    if (shard.space) directory.space = shard.space;
    replicas += shard.replicas;
    gaps += shard.gaps;
    directory.trash_bytes += shard.trash_bytes;
    for (const PartitionKey& key : shard.strays) write_key(strays, key);
  }
  ByteWriter out;
  out.u8(static_cast<uint8_t>(directories.size()));
  for (const ShardUsage& directory : directories) {
    if (!directory.space && !directory.has_failed)
      return fail(Errc::kUnavailable, "the free space of a data directory is unknown");
    const DiskSpace space = directory.space.value_or(DiskSpace{0, 0});
    out.u64(space.total - space.reserved);  // The balancer counts as `df` does.
    out.u64(directory.is_full
                ? 0
                : std::min(space.free + directory.trash_bytes, space.total - space.reserved));
    out.u8(directory.has_failed);
  }
  out.sized(replicas);
  out.sized(gaps);
  out.sized(strays.view());
  return Chain{Slice(out.view())};
}

Usage survey_usage(Task& task, BrokerContext& broker, PeerChannel& peers,
                   const std::map<BrokerId, std::vector<PartitionKey>>& questions,
                   bool all_leaders) {
  Usage usage;
  const Instant deadline = broker.runtime().now() + kUsageTimeout;
  size_t missing = questions.size();
  WaitQueue answered;
  Scope asking;
  for (const auto& asked : questions)
    broker.runtime().spawn(asking, "node/usage", [&](Task& t) {
      const BrokerId id = asked.first;
      ByteWriter out;
      out.u8(all_leaders);
      for (const PartitionKey& key : asked.second) write_key(out, key);
      if (id != broker.id()) {
        if (const auto answer = peers.call(t, id, kUsageService, {Slice(out.view())}, deadline))
          add_usage(usage, id, *answer);
      } else if (const Result<Chain> answer = serve_usage(t, broker, out.view())) {
        add_usage(usage, id, answer->front());
      }
      --missing;
      answered.notify_all();
    });
  while (missing > 0 && answered.wait(task, deadline)) continue;
  asking.cancel();
  asking.join(task);
  return usage;
}

}  // namespace taffrail
