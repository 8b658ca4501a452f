#include "protocol/messages/streams_group_describe.h"

#include "api/group_descriptions.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::StreamsGroupDescribeRequest;
using protocol::StreamsGroupDescribeResponse;

Outcome<StreamsGroupDescribeResponse> streams_group_describe(const Request& request,
                                                             StreamsGroupDescribeRequest message) {
  if (!serves_streams_groups(request.broker))
    return refuse_each<StreamsGroupDescribeResponse>(message, ErrorCode::kUnsupportedVersion);
  // Kafka answers the same unless it has a plugin that stores descriptions.
  const auto add_status = [is_wanted = message.include_topology_description](auto& group) {
    if (is_wanted)
      group.topology_description_status =
          StreamsGroupDescribeResponse::DescriptionStatus::kNotStored;
  };
  return describe_each(request, std::move(message), &group::Service::streams_describe,
                       "StreamsGroupDescribe", add_status);
}

}  // namespace taffrail::handlers
