#include "protocol/consumer_group_describe.h"

#include "api/access.h"
#include "api/groups.h"

namespace taffrail::handlers {

using protocol::ConsumerGroupDescribeRequest;
using protocol::ConsumerGroupDescribeResponse;
using protocol::ErrorCode;

Outcome<ConsumerGroupDescribeResponse> consumer_group_describe(
    const Request& request, ConsumerGroupDescribeRequest message) {
  if (!serves_consumer_groups(request.broker))
    return refuse_each<ConsumerGroupDescribeResponse>(message, ErrorCode::kUnsupportedVersion);
  keep_first(message.group_ids);
  return ask_each<ConsumerGroupDescribeResponse>(
      request, std::move(message.group_ids), &group::Service::consumer_describe,
      [all = message.include_authorized_operations,
       access = Access(request.broker, request.connection, "ConsumerGroupDescribe")](
          ConsumerGroupDescribeResponse::DescribedGroup& group) {
        if (all && group.error_code == ErrorCode::kNone)
          group.authorized_operations =
              access.operations(security::ResourceType::kGroup, group.group_id);
      });
}

}  // namespace taffrail::handlers
