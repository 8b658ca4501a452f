#include "protocol/describe_groups.h"

#include "api/groups.h"
#include "api/operations.h"

namespace taffrail::handlers {

using protocol::DescribeGroupsRequest;
using protocol::DescribeGroupsResponse;

Outcome<DescribeGroupsResponse> describe_groups(const Request& request,
                                                DescribeGroupsRequest message) {
  keep_first(message.groups);
  return ask_each<DescribeGroupsResponse>(
      request, std::move(message.groups), &group::Service::describe,
      [all = message.include_authorized_operations](DescribeGroupsResponse::Group& group) {
        if (all && group.error_code == protocol::ErrorCode::kNone)
          group.authorized_operations = kAllOnGroup;
      });
}

}  // namespace taffrail::handlers
