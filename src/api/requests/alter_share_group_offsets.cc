#include "protocol/messages/alter_share_group_offsets.h"

#include <map>

#include "api/routing/groups.h"
#include "controller/configs/features.h"
#include "queue/ranges.h"

namespace taffrail::handlers {

using protocol::AlterShareGroupOffsetsRequest;
using protocol::AlterShareGroupOffsetsResponse;
using protocol::ErrorCode;

// An offset of -1 opens the queue as the group's share.auto.offset.reset says. Of several offsets
// for one partition, the last counts.
Outcome<AlterShareGroupOffsetsResponse> alter_share_group_offsets(
    const Request& request, AlterShareGroupOffsetsRequest message) {
  using Response = AlterShareGroupOffsetsResponse;
  if (!serves_share_groups(request.broker))
    return Response{.error_code = ErrorCode::kUnsupportedVersion};
  if (message.group_id.empty()) return Response{.error_code = ErrorCode::kInvalidGroupId};
  using Mode = AlterShareGroupOffsetsRequest::Mode;
  if (message.mode < Mode::kReset || message.mode > Mode::kPurge)
    return Response{.error_code = ErrorCode::kInvalidRequest};
  if (message.mode == Mode::kPurge &&
      feature_level(request.broker.controller().image(), kFormatVersion) < kOperationsFormatLevel)
    return Response{.error_code = ErrorCode::kUnsupportedVersion};
  const auto mode = static_cast<group::QueueReset::Mode>(message.mode);
  const Offset least = message.mode == Mode::kPurge ? Offset(0) : kNoOffset;
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return not_coordinator<Response>();
  Response response;
  std::map<PartitionKey, size_t> places;
  std::vector<group::QueueReset> resets;
  response.responses.reserve(message.topics.size());
  for (auto& topic : message.topics) {
    const TopicRecord* record = resolve_topic(request.broker, topic.topic_name, {}, false);
    Response::Topic& topic_out = response.responses.emplace_back();
    topic_out.topic_name = std::move(topic.topic_name);
    if (record != nullptr) topic_out.topic_id = record->id;
    topic_out.partitions.reserve(topic.partitions.size());
    for (const auto& partition : topic.partitions) {
      Response::Partition& out = topic_out.partitions.emplace_back();
      const int32_t index = out.partition_index = partition.partition_index;
      if (!has_partition(record, index))
        out.error_code = ErrorCode::kUnknownTopicOrPartition;
      else if (!topic.topic_id.is_zero() && topic.topic_id != record->id)
        out.error_code = ErrorCode::kUnknownTopicId;
      else if (partition.start_offset < least || partition.start_offset >= queue::kOffsetLimit)
        out.error_code = ErrorCode::kInvalidRequest;
      if (out.error_code != ErrorCode::kNone) continue;
      const auto [place, fresh] = places.try_emplace({record->id, index}, resets.size());
      const auto count = static_cast<int32_t>(record->partitions.size());
      if (fresh) resets.push_back({{record->id, record->name, count}, index, kNoOffset, mode});
      resets[place->second].offset = partition.start_offset;
    }
  }
  return when_answered<Response>(ask_coordinator(*groups, &group::Service::reset_queues,
                                                 request.version, message.group_id, resets),
                                 [response = std::move(response)](group::Answer& answer) mutable {
                                   response.error_code = group::error_in(answer);
                                   if (response.error_code != ErrorCode::kNone)
                                     response.responses.clear();
                                   return std::move(response);
                                 });
}

}  // namespace taffrail::handlers
