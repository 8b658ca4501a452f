// Guards of the requests about streams groups.
#include "api/guards/lists.h"
#include "base/internal_topics.h"
#include "group/streams/topology.h"
#include "protocol/messages/streams_group_describe.h"
#include "protocol/messages/streams_group_heartbeat.h"

namespace taffrail::handlers {

using protocol::StreamsGroupDescribeResponse;

namespace {

bool shows_topology(const Access& access, Pace& pace,
                    const StreamsGroupDescribeResponse::DescribedGroup& described) {
  if (!described.topology || !described.topology->subtopologies) return true;
  bool shown = true;
  for (const auto& part : *described.topology->subtopologies) {
    group::for_each_topic(part, [&](const std::string& name) {
      pace.step();
      shown = shown && access.permits(on_topic(Operation::kDescribe, name));
    });
  }
  return shown;
}

}  // namespace

// The handler checks the right to create the internal topics, since it learns which are missing.
Ruling<protocol::StreamsGroupHeartbeatResponse> reads_group(
    Guard& guard, protocol::StreamsGroupHeartbeatRequest& message) {
  using Response = protocol::StreamsGroupHeartbeatResponse;
  if (!serves_streams_groups(guard.broker))
    return Response{.error_code = protocol::ErrorCode::kUnsupportedVersion};
  auto denial = guard.check(on_group_id(Operation::kRead, message.group_id));
  if (message.topology) {
    for (const protocol::StreamsSubtopology& part : message.topology->subtopologies) {
      group::for_each_topic(part, [&](const std::string& name) {
        // The handler refuses a topology with such a name, whoever sends it.
        if (is_internal_topic(name) || bad_topic_name(name)) return;
        if (!denial) denial = guard.check(on_topic(Operation::kDescribe, name));
      });
    }
  }
  if (!denial) return {};
  return guard.filled<Response>(*denial);
}

Ruling<StreamsGroupDescribeResponse> describes_groups(
    Guard& guard, protocol::StreamsGroupDescribeRequest& message) {
  using Group = StreamsGroupDescribeResponse::DescribedGroup;
  const auto refusal = [&](const std::string& id) {
    return refused_group<Group>(guard, Operation::kDescribe, id);
  };
  return with_filter(
      refuse_items(message.group_ids, &StreamsGroupDescribeResponse::groups, refusal),
      [access = guard.access](Pace& pace, StreamsGroupDescribeResponse& response) {
        for (Group& described : response.groups)
          if (!shows_topology(access, pace, described))
            described =
                Group{.error_code = protocol::ErrorCode::kTopicAuthorizationFailed,
                      .error_message = "The client needs Describe on every topic of the topology.",
                      .group_id = described.group_id};
      });
}

}  // namespace taffrail::handlers
