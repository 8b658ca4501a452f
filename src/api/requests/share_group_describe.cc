#include "protocol/share_group_describe.h"

#include "api/access.h"
#include "api/groups.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::ShareGroupDescribeRequest;
using protocol::ShareGroupDescribeResponse;

Outcome<ShareGroupDescribeResponse> share_group_describe(const Request& request,
                                                         ShareGroupDescribeRequest message) {
  if (!serves_share_groups(request.broker))
    return refuse_each<ShareGroupDescribeResponse>(message, ErrorCode::kUnsupportedVersion);
  keep_first(message.group_ids);
  return ask_each<ShareGroupDescribeResponse>(
      request, std::move(message.group_ids), &group::Service::share_describe,
      [all = message.include_authorized_operations,
       access = Access(request.broker, request.connection, "ShareGroupDescribe")](
          ShareGroupDescribeResponse::DescribedGroup& group) {
        if (all && group.error_code == ErrorCode::kNone)
          group.authorized_operations =
              access.operations(security::ResourceType::kGroup, group.group_id);
      });
}

}  // namespace taffrail::handlers
