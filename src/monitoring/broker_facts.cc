#include "monitoring/broker_facts.h"

#include <algorithm>

#include "api/routing/leaders.h"
#include "api/routing/pace.h"
#include "api/share/sessions.h"
#include "coordinator/kinds.h"
#include "group/service.h"
#include "runtime/remote.h"
#include "security/credentials.h"
#include "storage/store.h"

namespace taffrail::http {
namespace {

constexpr Duration kShardTime = 5_s;

LedPartition facts_of_led(const Partition& partition, const PartitionRecord* record) {
  const ReadView view = partition.view();
  LedPartition out{partition.topic_name(), partition.key().partition, view.epoch.value,
                   view.high_watermark.value, partition.size_bytes()};
  const size_t replicas = record == nullptr ? 1 : record->replicas.size();
  const size_t in_sync = partition.in_sync().size();
  const auto wanted = static_cast<size_t>(partition.config().min_insync_replicas);
  out.under_replicated = in_sync < replicas;
  out.under_min_insync = in_sync < std::min(wanted, replicas);
  return out;
}

/// Where the printing of a coordinator's offsets goes on.
struct OffsetCursor {
  std::string group;
  group::TopicPartition at;
};

// Prints one turn's worth. Returns nothing at the end of the table.
std::optional<OffsetCursor> print_some_offsets(const group::Table& table, const OffsetCursor& from,
                                               Exposition& out) {
  constexpr size_t kBytesPerTurn = 128_KiB;
  size_t groups_left = handlers::Pace::kStepsPerTurn;
  for (auto group = table.groups().lower_bound(from.group); group != table.groups().end();
       ++group) {
    if (--groups_left == 0) return OffsetCursor{group->first, {}};
    const auto& offsets = group->second.offsets;
    for (auto it = group->first == from.group ? offsets.lower_bound(from.at) : offsets.begin();
         it != offsets.end(); ++it) {
      if (out.size() >= kBytesPerTurn) return OffsetCursor{group->first, it->first};
      print_offset(group->first, it->first.topic, it->first.partition, it->second.offset, out);
    }
  }
  return std::nullopt;
}

// A coordinator may change or go between two turns, so it is looked up anew for each.
std::vector<std::string> print_offsets(Task& task, BrokerContext& shard) {
  std::vector<PartitionKey> keys;
  for (const group::Service* groups : shard.coordinators().all<group::Service>())
    keys.push_back(groups->partition().key());
  std::vector<std::string> pieces;
  for (const PartitionKey& key : keys)
    for (std::optional<OffsetCursor> next = OffsetCursor{}; next && !task.cancelled();) {
      const auto* found = shard.coordinators().find<group::Service>(key);
      if (found == nullptr || !found->partition().is_leader()) break;
      Exposition out;
      next = print_some_offsets(found->table(), *next, out);
      pieces.push_back(out.take());
      give_way(task);
    }
  return pieces;
}

// An age may need a read from the disk. The ages that take too long are left out, so that the other
// metrics still arrive in time.
std::vector<LedQueueFacts> facts_of_queues(Task& task, BrokerContext& shard) {
  std::vector<PartitionKey> keys;
  for (const Partition* partition : shard.partitions())
    if (!partition->queues().table().empty()) keys.push_back(partition->key());
  const Instant ages_until = shard.runtime().now() + kShardTime / 5;
  handlers::Pace pace(task);
  std::vector<LedQueueFacts> all;
  for (const PartitionKey& key : keys) {
    const Partition* partition = shard.find_partition(key);
    if (partition == nullptr) continue;
    const std::string topic = partition->topic_name();
    for (QueueDescription& queue : partition->queues().describe_all()) {
      LedQueueFacts& facts = all.emplace_back(topic, key.partition, std::move(queue));
      pace.step(10);
      partition = shard.find_partition(key);
      if (partition == nullptr || shard.runtime().now() >= ages_until) continue;
      if (const auto age = partition->queues().oldest_age(task, facts.queue.group))
        facts.oldest_age = *age;
    }
  }
  return all;
}

// On the shard itself.
ShardFacts collect_shard_facts(Task& task, BrokerContext& shard, const Program& program) {
  ShardFacts out;
  out.apis = shard.requests().apis();
  out.client_memory = shard.memory().used();
  out.admissions = shard.admission().counts;
  out.audit = shard.audit().counts();
  out.lanes = shard.channel().lanes();
  out.share_sessions = shard.share_sessions().size();
  out.mirrors = shard.mirrors().figures();
  out.tiers = shard.tiers().figures();
  out.sent_to_racks = sent_to_other_racks(shard, out.tiers);
  out.directory = shard.runtime().directory();
  out.disk_failed = !shard.directory_failure().empty();
  out.disk_full = shard.store() != nullptr && shard.store()->wal().disk_full();
  out.syncs = program.syncs(shard.runtime());
  for (const Partition* partition : shard.partitions()) {
    ++out.replicas;
    if (partition->is_leader())
      out.led.push_back(
          facts_of_led(*partition, shard.controller().image().find_partition(partition->key())));
  }
  // These come last: they wait, and the objects used above may be destroyed meanwhile.
  if (shard.config().http_group_offsets) out.offsets = print_offsets(task, shard);
  out.queues = facts_of_queues(task, shard);
  if (shard.runtime().is_first_of_directory() && !out.disk_failed)
    if (const auto space = shard.runtime().disk().space(task)) out.space = *space;
  return out;
}

uint64_t leaderless(BrokerContext& broker, const std::vector<BrokerId>& alive) {
  uint64_t count = 0;
  for (const auto& [id, topic] : broker.controller().image().topics())
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const Leadership* known = broker.leaders().find({id, static_cast<int32_t>(p)});
      if (known == nullptr || std::ranges::count(alive, known->leader) == 0) ++count;
    }
  return count;
}

}  // namespace

std::vector<BrokerId> heard_brokers(BrokerContext& broker) {
  std::vector<BrokerId> out;
  const Instant now = broker.runtime().now();
  for (const auto& [id, record] : broker.controller().image().brokers()) {
    const auto heard = broker.driver() == nullptr ? std::nullopt : broker.driver()->last_heard(id);
    if (id == broker.id() || (heard && now - *heard < broker.config().raft.election_max))
      out.push_back(id);
  }
  return out;
}

Result<BrokerFacts> facts_of(Task& task, BrokerContext& broker, const Program& program) {
  BrokerFacts out;
  const std::vector<BrokerId> alive = heard_brokers(broker);
  out.directories = broker.config().data_dirs;
  out.registered_brokers = broker.controller().image().brokers().size();
  out.live_brokers = alive.size();
  out.leaderless = leaderless(broker, alive);
  out.leads_metadata = broker.controller().leader() == broker.id();
  out.plain_links = broker.plain_links().size();
  out.credentials_stale = !broker.credentials()->trouble.empty();
  // A series must be unique, and an authority may have two certificates with one name.
  for (const security::Credentials::Expiry& expiry : broker.credentials()->expiries) {
    WallTime& at = out.certificate_expiries.try_emplace(expiry.what, expiry.at).first->second;
    at = std::min(at, expiry.at);
  }
  Runtime& home = broker.runtime();
  std::vector<Question<ShardFacts>> questions;
  for (uint32_t i = 0; i < home.shard_count(); ++i) {
    const auto answer = questions.emplace_back(home).answer();
    broker.post(ShardId(i), [answer, &program](BrokerContext& shard) {
      shard.run("http/facts", [&shard, &program, answer](Task& t) {
        answer.give(shard.runtime(), collect_shard_facts(t, shard, program));
      });
    });
  }
  const Instant deadline = home.now() + kShardTime;
  for (auto& question : questions) out.shards.push_back(TRY(question.wait(task, deadline)));
  return out;
}

}  // namespace taffrail::http
