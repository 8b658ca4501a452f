#include "protocol/messages/delete_share_group_offsets.h"

#include "api/routing/groups.h"

namespace taffrail::handlers {

using protocol::DeleteShareGroupOffsetsRequest;
using protocol::DeleteShareGroupOffsetsResponse;
using protocol::ErrorCode;

Outcome<DeleteShareGroupOffsetsResponse> delete_share_group_offsets(
    const Request& request, DeleteShareGroupOffsetsRequest message) {
  using Response = DeleteShareGroupOffsetsResponse;
  if (!serves_share_groups(request.broker))
    return Response{.error_code = ErrorCode::kUnsupportedVersion};
  if (message.group_id.empty()) return Response{.error_code = ErrorCode::kInvalidGroupId};
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return not_coordinator<Response>();
  keep_first(message.topics, [](const auto& topic) { return ItemKey{.name = topic.topic_name}; });
  Response response;
  std::vector<TopicId> ids;
  response.responses.reserve(message.topics.size());
  for (auto& topic : message.topics) {
    const TopicRecord* record = resolve_topic(request.broker, topic.topic_name, {}, false);
    Response::Topic& out = response.responses.emplace_back();
    out.topic_name = std::move(topic.topic_name);
    if (record == nullptr)
      out.error_code = ErrorCode::kUnknownTopicOrPartition;
    else
      ids.push_back(out.topic_id = record->id);
  }
  auto finish = [response = std::move(response)](group::Answer& answer) mutable {
    const auto& reply = std::get<group::OffsetsReply>(answer);
    if (reply.error != ErrorCode::kNone) return Response{.error_code = reply.error};
    for (size_t next = 0; Response::Topic & topic : response.responses) {
      if (topic.error_code != ErrorCode::kNone) continue;
      topic.error_code = reply.items.at(next++);
      if (topic.error_code == ErrorCode::kNone) continue;
      topic.topic_id = {};
      topic.error_message = "The group has no offsets in this topic.";
    }
    return std::move(response);
  };
  return when_answered<Response>(ask_coordinator(*groups, &group::Service::drop_queues,
                                                 request.version, message.group_id, ids),
                                 std::move(finish));
}

}  // namespace taffrail::handlers
