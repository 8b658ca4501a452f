#include "protocol/describe_quorum.h"

#include "api/quorum.h"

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
    for (const auto& [name, at] : record->listeners)
      node.listeners.push_back({name, at.host, at.port, {}});
  }
  return response;
}

}  // namespace

Outcome<DescribeQuorumResponse> describe_quorum(const Request& request,
                                                DescribeQuorumRequest message) {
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
