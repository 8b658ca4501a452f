#include "monitoring/catch_up.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <vector>

#include "api/context.h"
#include "monitoring/broker_facts.h"
#include "runtime/remote.h"

namespace taffrail::http {
namespace {

const NoteKind kNoteCaughtUp("node.caught_up");

constexpr Duration kCatchUpShardTime = 2_s;

/// Why each replica has not caught up.
using Obstacles = std::map<PartitionKey, std::string_view>;

// A new disk has another replica id than the disk that it replaces, so brokers are compared.
bool is_relied_on(const PartitionRecord& record, BrokerId self) {
  const auto has_self = [&](const std::vector<ReplicaId>& replicas) {
    return std::ranges::count(replicas, self, &ReplicaId::node) > 0;
  };
  if (!record.moving()) return has_self(record.replicas);
  return has_self(record.original) && (has_self(record.replicas) || has_self(record.leaving));
}

// Empty if there is none. The in-sync set is no proof by itself: another broker may have passed on
// an old set, and a leader of an earlier release keeps a restarted replica in it.
std::string_view obstacle_of_group(const RaftGroup* group) {
  if (group == nullptr) return "not open";
  if (group->raft().in_doubt()) return "in doubt";
  if (!group->trouble().empty()) return "damaged";
  if (group->leader() == kNoBroker) return "without a leader";
  if (group->role() == Role::kLeader) return group->commit_is_current() ? "" : "without a leader";
  const std::optional<LogIndex> reported = group->raft().reported_commit();
  return reported && group->commit() >= *reported ? "" : "behind the leader";
}

std::string_view obstacle_of_replica(BrokerContext& shard, const PartitionKey& key,
                                     const std::vector<BrokerId>& heard) {
  const Partition* partition = shard.find_partition(key);
  const RaftGroup* group = partition == nullptr ? nullptr : partition->group();
  if (const std::string_view why = obstacle_of_group(group); !why.empty()) return why;
  if (partition->awaits_producer_table()) return "damaged";
  // The in-sync set names brokers, so it may still mean the disk that this one replaces.
  if (!group->configuration().is_voter(group->raft().self())) return "not in sync";
  const Leadership* known = shard.leaders().find(key);
  if (known == nullptr || known->epoch != group->term() ||
      std::ranges::count(known->in_sync, shard.id()) == 0)
    return "not in sync";
  for (const BrokerId other : known->in_sync)
    if (!std::ranges::binary_search(heard, other)) return "out of contact with another replica";
  return {};
}

// While the broker's previous disk is still a voter, the metadata has a voter too few.
std::string_view obstacle_of_metadata(RaftDriver& driver) {
  const RaftGroup* group = driver.find(kMetadataPartition);
  if (const std::string_view why = obstacle_of_group(group); !why.empty()) return why;
  for (const ReplicaId& voter : group->configuration().all_voters())
    if (voter.node == driver.self().node && voter != driver.self()) return "not in sync";
  return {};
}

Obstacles obstacles_on(BrokerContext& shard, const std::vector<BrokerId>& heard) {
  Obstacles found;
  const Runtime& runtime = shard.runtime();
  if (runtime.shard() == ShardId(0))
    found[kMetadataPartition] = obstacle_of_metadata(*shard.driver());
  for (const auto& [id, topic] : shard.controller().image().topics())
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const PartitionKey key{id, static_cast<int32_t>(p)};
      if (is_relied_on(topic.partitions[p], shard.id()) &&
          shard_of(key, runtime.shape()) == runtime.shard())
        found[key] = obstacle_of_replica(shard, key, heard);
    }
  std::erase_if(found, [](const auto& one) { return one.second.empty(); });
  return found;
}

Result<Obstacles> ask_for_obstacles(Task& task, BrokerContext& broker) {
  Runtime& home = broker.runtime();
  const std::vector<BrokerId> heard = heard_brokers(broker);
  std::vector<Question<Obstacles>> questions;
  for (uint32_t i = 0; i < home.shard_count(); ++i) {
    const auto answer = questions.emplace_back(home).answer();
    broker.post(ShardId(i), [answer, heard](BrokerContext& shard) {
      answer.give(shard.runtime(), obstacles_on(shard, heard));
    });
  }
  const Instant deadline = home.now() + kCatchUpShardTime;
  Obstacles all;
  for (auto& question : questions) all.merge(TRY(question.wait(task, deadline)));
  return all;
}

}  // namespace

Result<std::string> CatchUp::check(Task& task, BrokerContext& broker) {
  const auto is_done = [this] { return waiting_ && waiting_->empty(); };
  if (is_done()) return std::string();
  const Obstacles obstacles = TRY(ask_for_obstacles(task, broker));
  if (is_done()) return std::string();  // Another check has finished meanwhile.
  std::set<PartitionKey> waiting;
  std::map<std::string_view, size_t> counts;
  for (const auto& [key, why] : obstacles)
    if (!waiting_ || waiting_->contains(key)) {
      waiting.insert(key);
      ++counts[why];
    }
  waiting_ = std::move(waiting);
  if (is_done()) {
    broker.runtime().note(kNoteCaughtUp, [](Note& note) {
      note.says("reports that all its replicas have caught up since its start");
    });
    broker.runtime().log().info("node", "all replicas have caught up");
  }
  std::vector<std::string> parts;
  for (const auto& [why, count] : counts)
    parts.push_back(
        fmt::format("{} {} {}", count, count == 1 ? "replica is" : "replicas are", why));
  return fmt::format("{}", fmt::join(parts, ", "));
}

}  // namespace taffrail::http
