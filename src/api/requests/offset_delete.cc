#include "protocol/messages/offset_delete.h"

#include <map>

#include "api/routing/groups.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::OffsetDeleteRequest;
using protocol::OffsetDeleteResponse;

Outcome<OffsetDeleteResponse> offset_delete(const Request& request, OffsetDeleteRequest message) {
  OffsetDeleteResponse response;
  if (message.group_id.empty()) {
    response.error_code = ErrorCode::kInvalidGroupId;
    return response;
  }
  group::ForgetRequest forget;
  forget.group = message.group_id;
  // The coordinator hears of each partition that exists, once.
  std::map<PartitionKey, size_t> places;
  std::vector<size_t> item_of;
  for (const auto& topic : message.topics) {
    const TopicRecord* record = resolve_topic(request.broker, topic.name, {}, false);
    auto& topic_out = response.topics.emplace_back();
    topic_out.name = topic.name;
    for (const auto& partition : topic.partitions) {
      const int32_t index = partition.partition_index;
      const bool exists = has_partition(record, index);
      topic_out.partitions.push_back(
          {index, exists ? ErrorCode::kNone : ErrorCode::kUnknownTopicOrPartition, {}});
      if (!exists) continue;
      const auto [place, fresh] = places.try_emplace({record->id, index}, forget.items.size());
      if (fresh) forget.items.push_back({{topic.name, index}, ErrorCode::kNone});
      item_of.push_back(place->second);
    }
  }
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) {
    OffsetDeleteResponse refused;
    refused.error_code = ErrorCode::kNotCoordinator;
    return refused;
  }
  return when_answered<OffsetDeleteResponse>(
      ask_coordinator(*groups, &group::Service::forget, request.version, forget),
      [response = std::move(response),
       item_of = std::move(item_of)](group::Answer& answer) mutable {
        const auto& reply = std::get<group::OffsetsReply>(answer);
        response.error_code = reply.error;
        if (reply.error != ErrorCode::kNone) response.topics.clear();
        size_t next = 0;
        for (auto& topic : response.topics)
          for (auto& partition : topic.partitions)
            if (partition.error_code == ErrorCode::kNone)
              partition.error_code = reply.items.at(item_of[next++]);
        return std::move(response);
      });
}

}  // namespace taffrail::handlers
