// Guards of the requests about groups and their members.
#include "api/guards/lists.h"
#include "api/routing/on_groups.h"
#include "protocol/messages/consumer_group_describe.h"
#include "protocol/messages/consumer_group_heartbeat.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/describe_groups.h"
#include "protocol/messages/find_coordinator.h"
#include "protocol/messages/heartbeat.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/leave_group.h"
#include "protocol/messages/list_groups.h"
#include "protocol/messages/share_group_describe.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "protocol/messages/sync_group.h"
#include "runtime/log.h"

namespace taffrail::handlers {

using protocol::ConsumerGroupDescribeResponse;
using protocol::FindCoordinatorResponse;

namespace {

template <class Response>
Ruling<Response> guard_member(Guard& guard, const std::string& group) {
  const auto denial = guard.check(on_group_id(Operation::kRead, group));
  if (!denial) return {};
  return guard.filled<Response>(*denial);
}

std::optional<Denial> check_coordinator_key(Guard& guard, protocol::CoordinatorType type,
                                            const std::string& key) {
  using enum protocol::CoordinatorType;
  if (type == kGroup) return guard.check(on_group_id(Operation::kDescribe, key));
  if (type == kTransaction) return guard.check(on_transactional_id(Operation::kDescribe, key));
  if (type == kShare && guard.version >= 6)
    return guard.check(on_cluster(Operation::kClusterAction));
  return std::nullopt;  // The handler refuses the type.
}

bool shows_assigned_topics(const Access& access, Pace& pace, const auto& group) {
  const auto shows = [&](const ConsumerGroupDescribeResponse::Assignment& assignment) {
    return std::ranges::all_of(assignment.topic_partitions, [&](const auto& topic) {
      pace.step();
      return access.permits(on_topic(Operation::kDescribe, topic.topic_name));
    });
  };
  return std::ranges::all_of(group.members, [&](const auto& member) {
    if constexpr (requires { member.target_assignment; })
      return shows(member.assignment) && shows(member.target_assignment);
    else
      return shows(member.assignment);
  });
}

/// The heartbeat of a consumer group or a share group.
template <class Message>
Ruling<typename Message::Response> guard_subscriber(Guard& guard, const Message& message) {
  auto denial = guard.check(on_group_id(Operation::kRead, message.group_id));
  if (message.subscribed_topic_names)
    for (const std::string& topic : *message.subscribed_topic_names) {
      // A subscription opens a queue, which takes one of the topic's places and may hold records.
      if constexpr (std::is_same_v<Message, protocol::ShareGroupHeartbeatRequest>)
        if (!denial) denial = guard.check_newer(on_topic(Operation::kRead, topic));
      if (!denial) denial = guard.check(on_topic(Operation::kDescribe, topic));
    }
  if (!denial) return {};
  return guard.filled<typename Message::Response>(*denial);
}

/// The description of consumer groups or share groups.
template <class Response>
Ruling<Response> guard_assignments(Guard& guard, std::vector<std::string>& group_ids) {
  using Group = typename Response::DescribedGroup;
  const auto refusal = [&](const std::string& group) {
    return refused_group<Group>(guard, Operation::kDescribe, group);
  };
  return with_filter(refuse_items(group_ids, &Response::groups, refusal),
                     [access = guard.access](Pace& pace, Response& response) {
                       for (Group& group : response.groups) {
                         if (shows_assigned_topics(access, pace, group)) continue;
                         Group hidden;
                         hidden.group_id = std::move(group.group_id);
                         hidden.error_code = protocol::ErrorCode::kTopicAuthorizationFailed;
                         hidden.error_message =
                             "The client needs Describe on every topic that the group reads.";
                         group = std::move(hidden);
                       }
                     });
}

}  // namespace

Ruling<FindCoordinatorResponse> describes_keys(Guard& guard,
                                               protocol::FindCoordinatorRequest& message) {
  if (guard.version < 4) {
    const auto denial = check_coordinator_key(guard, message.key_type, message.key);
    if (!denial) return {};
    auto response = guard.filled<FindCoordinatorResponse>(*denial);
    response.port = -1;
    return response;
  }
  // The handler would create an internal topic.
  if (message.coordinator_keys.empty()) return FindCoordinatorResponse();
  using Out = FindCoordinatorResponse::Coordinator;
  return refuse_items(message.coordinator_keys, &FindCoordinatorResponse::coordinators,
                      [&](const std::string& key) -> std::optional<Out> {
                        const auto denial = check_coordinator_key(guard, message.key_type, key);
                        if (!denial) return std::nullopt;
                        Out out = guard.filled<Out>(*denial);
                        out.key = key;
                        out.port = -1;
                        return out;
                      });
}

Ruling<protocol::JoinGroupResponse> reads_group(Guard& guard, protocol::JoinGroupRequest& message) {
  const auto denial = guard.check(on_group_id(Operation::kRead, message.group_id));
  if (!denial) return {};
  auto response = guard.filled<protocol::JoinGroupResponse>(*denial);
  if (guard.version >= 7) response.protocol_name.reset();
  return response;
}

Ruling<protocol::SyncGroupResponse> reads_group(Guard& guard, protocol::SyncGroupRequest& message) {
  if (guard.version >= 5 && (!message.protocol_type || !message.protocol_name))
    return protocol::SyncGroupResponse{.error_code =
                                           protocol::ErrorCode::kInconsistentGroupProtocol};
  return guard_member<protocol::SyncGroupResponse>(guard, message.group_id);
}

Ruling<protocol::HeartbeatResponse> reads_group(Guard& guard, protocol::HeartbeatRequest& message) {
  return guard_member<protocol::HeartbeatResponse>(guard, message.group_id);
}

Ruling<protocol::LeaveGroupResponse> reads_group(Guard& guard,
                                                 protocol::LeaveGroupRequest& message) {
  return guard_member<protocol::LeaveGroupResponse>(guard, message.group_id);
}

// The handler restricts the topics that a regular expression matches.
Ruling<protocol::ConsumerGroupHeartbeatResponse> reads_group(
    Guard& guard, protocol::ConsumerGroupHeartbeatRequest& message) {
  using Response = protocol::ConsumerGroupHeartbeatResponse;
  if (!serves_consumer_groups(guard.broker))
    return Response{.error_code = protocol::ErrorCode::kUnsupportedVersion};
  return guard_subscriber(guard, message);
}

Ruling<protocol::ShareGroupHeartbeatResponse> reads_group(
    Guard& guard, protocol::ShareGroupHeartbeatRequest& message) {
  using Response = protocol::ShareGroupHeartbeatResponse;
  if (!serves_share_groups(guard.broker))
    return Response{.error_code = protocol::ErrorCode::kUnsupportedVersion};
  return guard_subscriber(guard, message);
}

Ruling<protocol::DescribeGroupsResponse> describes_groups(
    Guard& guard, protocol::DescribeGroupsRequest& message) {
  using Response = protocol::DescribeGroupsResponse;
  return refuse_items(message.groups, &Response::groups, [&](const std::string& group) {
    auto out = refused_group<Response::Group>(guard, Operation::kDescribe, group);
    if (out && guard.version < 6) out->error_message.reset();
    return out;
  });
}

Ruling<ConsumerGroupDescribeResponse> describes_groups(
    Guard& guard, protocol::ConsumerGroupDescribeRequest& message) {
  return guard_assignments<ConsumerGroupDescribeResponse>(guard, message.group_ids);
}

Ruling<protocol::ShareGroupDescribeResponse> describes_groups(
    Guard& guard, protocol::ShareGroupDescribeRequest& message) {
  using Response = protocol::ShareGroupDescribeResponse;
  if (!serves_share_groups(guard.broker))
    return refuse_each<Response>(message, protocol::ErrorCode::kUnsupportedVersion);
  return guard_assignments<Response>(guard, message.group_ids);
}

Ruling<protocol::DeleteGroupsResponse> deletes_groups(Guard& guard,
                                                      protocol::DeleteGroupsRequest& message) {
  using Response = protocol::DeleteGroupsResponse;
  return refuse_items(message.groups_names, &Response::results, [&](const std::string& group) {
    auto out = refused_group<Response::Deleted>(guard, Operation::kDelete, group);
    if (!out) guard.audit("delete group " + escaped(group));
    return out;
  });
}

Ruling<protocol::ListGroupsResponse> filters_list(Guard& guard, protocol::ListGroupsRequest&) {
  if (guard.access.has(on_cluster(Operation::kDescribe))) return {};
  return Ruling<protocol::ListGroupsResponse>::editing(
      [access = guard.access](Pace& pace, protocol::ListGroupsResponse& response) {
        std::erase_if(response.groups, [&](const auto& group) {
          pace.step();
          return !access.shows(on_group_id(Operation::kDescribe, group.group_id));
        });
      });
}

}  // namespace taffrail::handlers
