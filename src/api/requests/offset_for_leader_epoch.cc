#include "protocol/messages/offset_for_leader_epoch.h"

#include "api/common.h"

namespace taffrail::handlers {

Outcome<protocol::OffsetForLeaderEpochResponse> offset_for_leader_epoch(
    const Request& request, protocol::OffsetForLeaderEpochRequest message) {
  protocol::OffsetForLeaderEpochResponse response;
  for (const auto& topic : message.topics) {
    auto& topic_out = response.topics.emplace_back();
    topic_out.topic = topic.topic;
    for (const auto& partition : topic.partitions) {
      auto& out = topic_out.partitions.emplace_back();
      out.partition = partition.partition;
      const auto leader = find_leader(request.broker, topic.topic, partition.partition,
                                      partition.current_leader_epoch);
      if (!leader) {
        out.error_code = leader.error();
        continue;
      }
      const Partition::EpochEnd end = (*leader)->epoch_end(partition.leader_epoch);
      if (end.awaits_repair) {
        out.error_code = protocol::ErrorCode::kKafkaStorageError;
        continue;
      }
      out.leader_epoch = end.epoch;
      out.end_offset = end.end;
    }
  }
  return response;
}

}  // namespace taffrail::handlers
