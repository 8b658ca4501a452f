#include "protocol/streams_group_describe.h"

#include "api/access.h"
#include "api/groups.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::StreamsGroupDescribeRequest;
using protocol::StreamsGroupDescribeResponse;

Outcome<StreamsGroupDescribeResponse> streams_group_describe(const Request& request,
                                                             StreamsGroupDescribeRequest message) {
  if (!serves_streams_groups(request.broker)) {
    StreamsGroupDescribeResponse response;
    for (std::string& id : message.group_ids) {
      auto& group = response.groups.emplace_back();
      group.group_id = std::move(id);
      group.error_code = ErrorCode::kUnsupportedVersion;
    }
    return response;
  }
  keep_first(message.group_ids);
  return ask_each<StreamsGroupDescribeResponse>(
      request, std::move(message.group_ids), &group::Service::streams_describe,
      [all = message.include_authorized_operations,
       access = Access(request.broker, request.connection, "StreamsGroupDescribe")](
          StreamsGroupDescribeResponse::DescribedGroup& group) {
        if (all && group.error_code == ErrorCode::kNone)
          group.authorized_operations =
              access.operations(security::ResourceType::kGroup, group.group_id);
      });
}

}  // namespace taffrail::handlers
