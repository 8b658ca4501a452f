#include "protocol/messages/describe_groups.h"

#include "api/group_descriptions.h"

namespace taffrail::handlers {

using protocol::DescribeGroupsRequest;
using protocol::DescribeGroupsResponse;

Outcome<DescribeGroupsResponse> describe_groups(const Request& request,
                                                DescribeGroupsRequest message) {
  return describe_each(request, std::move(message), &group::Service::describe, "DescribeGroups");
}

}  // namespace taffrail::handlers
