#include "protocol/describe_groups.h"

#include "api/access.h"
#include "api/groups.h"

namespace taffrail::handlers {

using protocol::DescribeGroupsRequest;
using protocol::DescribeGroupsResponse;

Outcome<DescribeGroupsResponse> describe_groups(const Request& request,
                                                DescribeGroupsRequest message) {
  keep_first(message.groups);
  return ask_each<DescribeGroupsResponse>(
      request, std::move(message.groups), &group::Service::describe,
      [all = message.include_authorized_operations,
       access = Access(request.broker, request.connection, "DescribeGroups")](
          DescribeGroupsResponse::Group& group) {
        if (all && group.error_code == protocol::ErrorCode::kNone)
          group.authorized_operations =
              access.operations(security::ResourceType::kGroup, group.group_id);
      });
}

}  // namespace taffrail::handlers
