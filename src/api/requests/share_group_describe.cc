#include "protocol/messages/share_group_describe.h"

#include "api/group_descriptions.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::ShareGroupDescribeRequest;
using protocol::ShareGroupDescribeResponse;

Outcome<ShareGroupDescribeResponse> share_group_describe(const Request& request,
                                                         ShareGroupDescribeRequest message) {
  if (!serves_share_groups(request.broker))
    return refuse_each<ShareGroupDescribeResponse>(message, ErrorCode::kUnsupportedVersion);
  return describe_each(request, std::move(message), &group::Service::share_describe,
                       "ShareGroupDescribe");
}

}  // namespace taffrail::handlers
