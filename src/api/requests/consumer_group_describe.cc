#include "protocol/messages/consumer_group_describe.h"

#include "api/group_descriptions.h"

namespace taffrail::handlers {

using protocol::ConsumerGroupDescribeRequest;
using protocol::ConsumerGroupDescribeResponse;
using protocol::ErrorCode;

Outcome<ConsumerGroupDescribeResponse> consumer_group_describe(
    const Request& request, ConsumerGroupDescribeRequest message) {
  if (!serves_consumer_groups(request.broker))
    return refuse_each<ConsumerGroupDescribeResponse>(message, ErrorCode::kUnsupportedVersion);
  return describe_each(request, std::move(message), &group::Service::consumer_describe,
                       "ConsumerGroupDescribe");
}

}  // namespace taffrail::handlers
