#include "sim/kafka/checkers/group_replicas.h"

#include <fmt/core.h>

#include <map>

#include "coordinator/kinds.h"
#include "group/service.h"
#include "node/shard/shard.h"
#include "record/builder.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/checkers/inspect.h"
#include "sim/kafka/queues/queue_options.h"

namespace taffrail::sim {
namespace {

size_t members_of(const group::StoredGroup& stored) {
  return stored.consumers.members.size() + (stored.state ? stored.state->members.size() : 0);
}

/// For each group that has had members and has none now, the earliest time of an entry since then.
/// A later leader may date the departure by a clock that is behind.
using Departures = std::map<std::string, int64_t>;

void follow_departures(const group::Table& before, const group::Table& after, WallTime now,
                       Departures& departures) {
  for (const auto& [id, had] : before.groups()) {
    const group::StoredGroup* has = after.find(id);
    if (has == nullptr || members_of(*has) > 0)
      departures.erase(id);
    else if (members_of(had) > 0)
      departures[id] = now.ms;
    else if (const auto it = departures.find(id); it != departures.end())
      it->second = std::min(it->second, now.ms);
  }
}

/// Checks I-G6 on the log: what an entry removes had no members and was retained long enough. `now`
/// is the wall time of the entry's writer.
std::optional<std::string> expired_early(const group::Table& before, const group::Table& after,
                                         const Departures& departures, WallTime now,
                                         Duration retention, uint64_t& expired) {
  for (const auto& [id, had] : before.groups()) {
    const group::StoredGroup* has = after.find(id);
    for (const auto& [at, value] : had.offsets) {
      if (has != nullptr && has->offsets.contains(at)) continue;
      ++expired;
      if (const size_t members = members_of(had); members > 0)
        return fmt::format("the offset of partition {} of group {} is gone, which has {} members",
                           at.partition, id, members);
      // The queues' clients delete their own groups on purpose.
      if (id.starts_with(kQueueGroupPrefix)) continue;
      const bool classic = had.state && !had.state->protocol_type.empty();
      int64_t since = classic ? had.state->current_state_timestamp : value.commit_timestamp;
      if (const auto left = departures.find(id); !classic && left != departures.end())
        since = std::max(since, left->second);
      if (now.ms - since < retention.ms())
        return fmt::format(
            "the offset of partition {} of group {} is gone after {} ms, it was to be kept for {}",
            at.partition, id, now.ms - since, retention.ms());
    }
  }
  return std::nullopt;
}

/// I-G1 as the log has it: what one member of a consumer group has, or is to give up, no other has.
std::optional<std::string> doubly_held(const group::Table& table) {
  for (const auto& [id, stored] : table.groups()) {
    std::map<std::pair<TopicId, int32_t>, std::string> holders;
    for (const auto& [name, member] : stored.consumers.members) {
      if (!member.current) continue;
      for (const auto* list :
           {&member.current->assigned_partitions, &member.current->partitions_pending_revocation})
        for (const auto& topic : *list)
          for (const int32_t partition : topic.partitions)
            if (const auto [it, fresh] =
                    holders.emplace(std::pair{topic.topic_id, partition}, name);
                !fresh)
              return fmt::format("partition {} of a topic of {} is held by {} and by {}", partition,
                                 id, it->second, name);
    }
  }
  return std::nullopt;
}

/// I-G8 as the log has it.
std::optional<std::string> doubly_typed(const group::Table& table) {
  for (const auto& [id, stored] : table.groups())
    if (int{stored.state.has_value()} + int{!stored.consumers.empty()} +
            int{!stored.streams.empty()} >
        1)
      return fmt::format("groups of two types have the id {}", id);
  return std::nullopt;
}

// Looks at the groups after each entry that was applied, also those that compaction has removed.
void check_group_steps(const PartitionKey& key, const AppliedLog& log, Duration retention,
                       GroupReplicas& result) {
  const auto report = [&](LogIndex index, Violation wrong) {
    result.violations.push_back(
        in_partition(std::move(wrong).about(entry_at(index.value)), key.text()));
  };
  group::Table table;
  Departures departures;
  for (const auto& [index, entry] : log) {
    if (entry.meta.kind != EntryKind::kBatch) continue;
    const auto batch = BatchView::parse(entry.payload);
    std::optional<group::Table> before;
    if (retention > Duration{}) before = table;
    if (!batch || !table.apply(*batch))
      report(index, violated("I-G5 replay", "entry {} cannot be read", index.value));
    if (batch && before) {
      const WallTime now{batch->max_timestamp()};
      if (const auto early =
              expired_early(*before, table, departures, now, retention, result.expired))
        report(index, violated("I-G6 expiry", "at entry {}, {}", index.value, *early));
      follow_departures(*before, table, now, departures);
    }
    if (const auto both = doubly_typed(table))
      report(index, violated("I-G8 one type", "at entry {}, {}", index.value, *both));
    if (const auto twice = doubly_held(table))
      report(index, violated("I-G1 one owner", "at entry {}, {}", index.value, *twice));
  }
}

Result<Slice> replayed_groups(const std::vector<Entry>& batches) {
  group::Table table;
  for (const Entry& entry : batches) TRY(table.apply(TRY(BatchView::parse(entry.payload))));
  return table.save();
}

}  // namespace

GroupReplicas check_group_replicas(SimCluster& cluster, const AppliedLogs& applied,
                                   Duration retention) {
  GroupReplicas result;
  std::vector<Violation>& out = result.violations;
  std::map<PartitionKey, std::map<LogIndex, std::pair<uint32_t, Slice>>> seen;
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    inspect_on(cluster.world(), cluster.broker(i), [&](Task& task, Runtime&) {
      taffrail::Node* node = cluster.node(i);
      if (node == nullptr) return;
      for (BrokerShard* shard : node->shards())
        for (group::Service* service : shard->coordinators().all<group::Service>()) {
          const PartitionKey key = service->partition().key();
          Log& log = service->partition().log();
          const LogIndex end = service->partition().applied().index;
          const Slice live = service->save();
          const auto batches = read_for_replay(task, log, end);
          // What happened during the reads is another state.
          if (service->partition().applied().index != end) continue;
          if (batches && replayed_groups(*batches).value_or(Slice()) != live)
            out.push_back(violated("I-G5 replay",
                                   "the groups of broker {}, {}-{}, are not what its log says",
                                   i + 1, service->partition().topic_name(), key.partition));
          const auto [it, fresh] = seen[key].try_emplace(end, i, live);
          if (!fresh && it->second.second != live)
            out.push_back(violated(
                "I-G5 replay", "brokers {} and {} disagree on the groups of {}-{}",
                it->second.first + 1, i + 1, service->partition().topic_name(), key.partition));
        }
    });
  }
  for (const auto& [key, log] : applied)
    if (seen.contains(key)) check_group_steps(key, log, retention, result);
  return result;
}

std::optional<std::string> find_unexpired_group(SimCluster& cluster) {
  size_t led = 0;
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    for (BrokerShard* shard : cluster.node(i)->shards())
      for (const group::Service* service : shard->coordinators().all<group::Service>()) {
        if (service->coordinator() == nullptr) continue;
        ++led;
        for (const auto& [id, stored] : service->table().groups())
          if (!id.starts_with(kQueueGroupPrefix))
            return fmt::format("group {} has {} offsets, long after they were to go", id,
                               stored.offsets.size());
      }
  }
  if (led == 0) return "nobody coordinates";
  return std::nullopt;
}

std::optional<Violation> find_stale_offset(SimCluster& cluster, std::string_view topic,
                                           TopicId current) {
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    for (BrokerShard* shard : cluster.node(i)->shards())
      for (const group::Service* service : shard->coordinators().all<group::Service>())
        for (const auto& [group, stored] : service->table().groups())
          for (const auto& [at, value] : stored.offsets)
            if (at.topic == topic && !value.topic_id.is_zero() && value.topic_id != current)
              return violated(
                  "stale-offset",
                  "broker {} keeps an offset of group {} for topic {}, which is deleted", i + 1,
                  group, value.topic_id.text());
  }
  return std::nullopt;
}

// The key of an offset, cut short, stands for a record of a later release that only this broker
// cannot read. It is applied and not stored, so a restart ends the trouble.
bool apply_unreadable_record(taffrail::Node& node, const PartitionKey& key) {
  for (BrokerShard* shard : node.shards()) {
    group::Service* coordinator = shard->coordinators().find<group::Service>(key);
    if (coordinator == nullptr) continue;
    const uint8_t bytes[] = {0, 1, 0x7f};
    BatchBuilder builder;
    builder.add(0, ByteView(bytes), ByteView(bytes));
    const Slice batch = builder.finish();
    coordinator->apply(*BatchView::parse(batch.view()), {});
    return true;
  }
  return false;
}

}  // namespace taffrail::sim
