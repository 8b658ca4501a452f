#include "api/replica_states.h"

#include "api/common.h"
#include "coordinator/kinds.h"
#include "runtime/remote.h"

namespace taffrail::handlers {
namespace {

using ReplicaReport = protocol::DescribeLogDirsResponse::Replica;

ReplicaReport report_of(const std::string& topic, int32_t partition, const RaftGroup& group) {
  return {.topic = topic,
          .partition_index = partition,
          .high_watermark = group.commit_offset().value,
          .commit_index = static_cast<int64_t>(group.commit().value),
          .durable_index = static_cast<int64_t>(group.log().durable_index().value),
          .leader_id = group.leader(),
          .is_current_leader = group.commit_is_current()};
}

std::vector<ReplicaReport> replicas_of_shard(BrokerContext& shard) {
  std::vector<ReplicaReport> out;
  for (const Partition* partition : shard.partitions()) {
    const RaftGroup* group = partition->group();
    if (group == nullptr) continue;
    ReplicaReport& state =
        out.emplace_back(report_of(partition->topic_name(), partition->key().partition, *group));
    const coordinator::Replica* coordinator = shard.coordinators().find(partition->key());
    if (coordinator == nullptr) continue;
    state.coordinator_error = coordinator->trouble();
    state.is_loading = coordinator->is_opening();
  }
  if (const RaftGroup* group =
          shard.driver() == nullptr ? nullptr : shard.driver()->find(kMetadataPartition))
    out.push_back(report_of(kMetadataTopic, 0, *group));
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
