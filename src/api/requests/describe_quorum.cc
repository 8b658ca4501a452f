#include "protocol/messages/describe_quorum.h"

#include "api/quorum.h"
#include "consensus/driver/driver.h"
#include "controller/roles.h"
#include "runtime/remote.h"

namespace taffrail::handlers {

using protocol::DescribeQuorumRequest;
using protocol::DescribeQuorumResponse;
using protocol::ErrorCode;

namespace {

bool asks_for_metadata(const DescribeQuorumRequest& message) {
  return message.topics.size() == 1 && message.topics[0].topic_name == kMetadataTopic &&
         message.topics[0].partitions.size() == 1 &&
         message.topics[0].partitions[0].partition_index == 0;
}

DescribeQuorumResponse unknown_partitions(const DescribeQuorumRequest& message) {
  DescribeQuorumResponse response;
  for (const auto& topic : message.topics) {
    auto& out = response.topics.emplace_back();
    out.topic_name = topic.topic_name;
    for (const auto& partition : topic.partitions) {
      auto& state = out.partitions.emplace_back();
      state.partition_index = partition.partition_index;
      state.error_code = ErrorCode::kUnknownTopicOrPartition;
    }
  }
  return response;
}

DescribeQuorumResponse described(BrokerContext& broker, const QuorumView& quorum, int16_t version) {
  DescribeQuorumResponse response;
  auto& topic = response.topics.emplace_back();
  topic.topic_name = kMetadataTopic;
  auto& partition = topic.partitions.emplace_back();
  partition.leader_id = quorum.leader;
  partition.leader_epoch = static_cast<int32_t>(quorum.epoch);
  partition.high_watermark = quorum.committed_end;
  for (const QuorumView::Member& member : quorum.members) {
    auto& out = (member.voter ? partition.current_voters : partition.observers).emplace_back();
    out.replica_id = member.replica.node;
    if (version >= 2) out.replica_directory_id = member.replica.disk;
    out.log_end_offset = member.end;
    out.last_fetch_timestamp = member.contact_ms;
    out.last_caught_up_timestamp = member.caught_up_ms;
    const BrokerRecord* record = broker.controller().image().find_broker(member.replica.node);
    if (version < 2 || record == nullptr || !member.voter) continue;
    auto& node = response.nodes.emplace_back();
    node.node_id = member.replica.node;
    if (is_controller_only(*record))
      node.listeners.push_back({"CONTROLLER", record->internal.host, record->internal.port, {}});
    for (const auto& [name, at] : record->listeners)
      node.listeners.push_back({name, at.host, at.port, {}});
  }
  return response;
}

DescribeQuorumResponse quorum_error(ErrorCode code, const char* message) {
  DescribeQuorumResponse response;
  response.error_code = code;
  response.error_message = message;
  return response;
}

DescribeQuorumResponse state_of_replica(BrokerContext& shard, const PartitionKey& key) {
  const RaftGroup* group = shard.driver() == nullptr ? nullptr : shard.driver()->find(key);
  if (group == nullptr)
    return quorum_error(ErrorCode::kReplicaNotAvailable, "the broker has no open replica");
  DescribeQuorumResponse response;
  DescribeQuorumResponse::OwnReplica& out = response.own_replica;
  out = {.broker_id = shard.id(),
         .disk_id = group->raft().self().disk,
         .role = std::string(role_name(group->role())),
         .term = static_cast<int64_t>(group->term().value),
         .leader_id = group->leader(),
         .last_index = static_cast<int64_t>(group->log().last_index().value),
         .durable_index = static_cast<int64_t>(group->log().durable_index().value),
         .commit_index = static_cast<int64_t>(group->commit().value),
         .high_watermark = group->commit_offset().value,
         .trouble = group->trouble()};
  for (const RaftGroup::MemberView& member : group->members())
    out.members.push_back({member.replica.node, member.replica.disk, member.voter,
                           static_cast<int64_t>(member.match.value),
                           (shard.runtime().now() - member.last_contact).ms()});
  if (out.members.empty())
    for (const ReplicaId& member : group->configuration().members())
      out.members.push_back({member.node, member.disk, group->configuration().is_voter(member)});
  return response;
}

// Nothing is forwarded to a leader, so a group that has none can be described too.
Outcome<DescribeQuorumResponse> describe_own_replica(BrokerContext& broker,
                                                     const DescribeQuorumRequest& message) {
  if (message.topics.size() != 1 || message.topics[0].partitions.size() != 1)
    return quorum_error(ErrorCode::kInvalidRequest, "the request must name one partition");
  PartitionKey key = kMetadataPartition;
  ShardId shard(0);
  if (!asks_for_metadata(message)) {
    const TopicRecord* topic =
        broker.controller().image().find_topic(std::string_view(message.topics[0].topic_name));
    key.partition = message.topics[0].partitions[0].partition_index;
    if (!has_partition(topic, key.partition))
      return quorum_error(ErrorCode::kUnknownTopicOrPartition, "there is no such partition");
    key.topic = topic->id;
    shard = shard_of(key, broker.runtime().shape());
  }
  return Outcome<DescribeQuorumResponse>::later([&broker, key, shard](Task& task) {
    Question<DescribeQuorumResponse> question(broker.runtime());
    broker.post(shard, [key, answer = question.answer()](BrokerContext& there) {
      answer.give(there.runtime(), state_of_replica(there, key));
    });
    return question.wait(task, broker.runtime().now() + 10_s)
        .value_or(quorum_error(ErrorCode::kRequestTimedOut, "the replica's shard is busy"));
  });
}

}  // namespace

Outcome<DescribeQuorumResponse> describe_quorum(const Request& request,
                                                DescribeQuorumRequest message) {
  if (message.own_replica) return describe_own_replica(request.broker, message);
  if (!asks_for_metadata(message)) return unknown_partitions(message);
  return Outcome<DescribeQuorumResponse>::later(
      [&broker = request.broker, version = request.version](Task& task) {
        const Result<QuorumView> quorum =
            ask_quorum(task, broker, broker.runtime().now() + kQuorumTimeout);
        if (quorum) return described(broker, *quorum, version);
        DescribeQuorumResponse response;
        response.error_code = error_of_submit(quorum.error());
        response.error_message = quorum.error().message;
        return response;
      });
}

}  // namespace taffrail::handlers
