#include "api/replica_states.h"

#include "api/common.h"
#include "group/service.h"
#include "runtime/remote.h"
#include "txn/service.h"

namespace taffrail::handlers {
namespace {

using ReplicaReport = protocol::DescribeLogDirsResponse::Replica;

std::vector<ReplicaReport> replicas_of_shard(BrokerContext& shard) {
  std::vector<ReplicaReport> out;
  for (const Partition* partition : shard.partitions()) {
    const RaftGroup* group = partition->group();
    if (group == nullptr) continue;
    ReplicaReport& state = out.emplace_back(
        ReplicaReport{partition->topic_name(), partition->key().partition,
                      group->commit_offset().value, group->leader(), group->commit_is_current()});
    const coordinator::Replica* coordinator = shard.find_groups(partition->key());
    if (coordinator == nullptr) coordinator = shard.find_transactions(partition->key());
    if (coordinator == nullptr) continue;
    state.coordinator_error = coordinator->trouble();
    state.is_loading = coordinator->is_opening();
  }
  if (const RaftGroup* group =
          shard.driver() == nullptr ? nullptr : shard.driver()->find(kMetadataPartition))
    out.push_back(
        {kMetadataTopic, 0, group->commit().value, group->leader(), group->commit_is_current()});
  return out;
}

}  // namespace

Result<std::vector<ReplicaReport>> replica_states(Task& task, BrokerContext& broker) {
  std::vector<Question<std::vector<ReplicaReport>>> questions;
  for (uint32_t i = 0; i < broker.runtime().shard_count(); ++i) {
    const auto answer = questions.emplace_back(broker.runtime()).answer();
    broker.post(ShardId(i), [answer](BrokerContext& shard) {
      answer.give(shard.runtime(), replicas_of_shard(shard));
    });
  }
  const Instant deadline = broker.runtime().now() + 10_s;
  std::vector<ReplicaReport> all;
  for (auto& question : questions) {
    const std::vector<ReplicaReport> some = TRY(question.wait(task, deadline));
    all.insert(all.end(), some.begin(), some.end());
  }
  return all;
}

}  // namespace taffrail::handlers
