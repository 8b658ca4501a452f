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

using protocol::OffsetForLeaderEpochRequest;
using protocol::OffsetForLeaderEpochResponse;

// A consumer resets its position if the leader does not know its epoch. A deposed leader does not
// know that of its successor, so it answers such a question only once it is confirmed.
void answer_epoch(Task& task, BrokerContext& broker, const std::string& topic, Instant arrived,
                  const OffsetForLeaderEpochRequest::Partition& asked,
                  OffsetForLeaderEpochResponse::Partition& out) {
  out.partition = asked.partition;
  const auto leader = find_leader(broker, topic, asked.partition, asked.current_leader_epoch);
  if (!leader) {
    out.error_code = leader.error();
    return;
  }
  if (asked.leader_epoch > (*leader)->epoch().value &&
      (*leader)->confirm_leads(task, arrived, arrived + kConfirmWait)) {
    out.error_code = protocol::ErrorCode::kNotLeaderOrFollower;
    return;
  }
  const ClusterImage& image = broker.controller().image();
  const auto end = find_epoch_end(image, **leader, asked.leader_epoch);
  if (!end) {
    out.error_code = end.error();
    return;
  }
  out.leader_epoch = end->epoch;
  out.end_offset = end->end;
}

}  // namespace

Outcome<OffsetForLeaderEpochResponse> offset_for_leader_epoch(const Request& request,
                                                              OffsetForLeaderEpochRequest message) {
  return Outcome<OffsetForLeaderEpochResponse>::later(
      [&broker = request.broker, message = std::move(message)](Task& task) {
        OffsetForLeaderEpochResponse response;
        const Instant arrived = broker.runtime().now();
        for (const auto& topic : message.topics) {
          auto& topic_out = response.topics.emplace_back();
          topic_out.topic = topic.topic;
          for (const auto& partition : topic.partitions)
            answer_epoch(task, broker, topic.topic, arrived, partition,
                         topic_out.partitions.emplace_back());
        }
        return response;
      });
}

}  // namespace taffrail::handlers
