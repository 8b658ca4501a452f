#include "protocol/messages/offset_for_leader_epoch.h"

#include "api/common.h"
#include "partition/mirror/mirroring.h"

namespace taffrail::handlers {
namespace {

// The epochs below a restored or undeleted partition's first term are those of the earlier topic.
// They end at the cut, so a consumer that had read beyond it skips no new record (I-O3).
std::expected<Partition::EpochEnd, protocol::ErrorCode> find_epoch_end(const ClusterImage& image,
                                                                       Partition& leader,
                                                                       int32_t epoch) {
  const PartitionRecord* record = image.find_partition(leader.key());
  const TopicRecord* topic = image.find_topic(leader.key().topic);
  if (record != nullptr && epoch >= 0 && epoch < record->first_term.value &&
      topic->mirror.is_recovered()) {
    if (leader.mirroring().role() == MirrorRole::kFollowing)
      return std::unexpected(protocol::ErrorCode::kNotLeaderOrFollower);
    if (const Offset cut = leader.mirroring().latest().fork; cut != kNoOffset)
      return Partition::EpochEnd{epoch, std::max(cut, leader.view().log_start)};
  }
  const Partition::EpochEnd end = leader.epoch_end(epoch);
  if (end.awaits_repair) return std::unexpected(protocol::ErrorCode::kKafkaStorageError);
  return end;
}

}  // namespace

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
      const auto end =
          find_epoch_end(request.broker.controller().image(), **leader, partition.leader_epoch);
      if (!end) {
        out.error_code = end.error();
        continue;
      }
      out.leader_epoch = end->epoch;
      out.end_offset = end->end;
    }
  }
  return response;
}

}  // namespace taffrail::handlers
