// Guards of the requests about the offsets of share groups.
#include <map>

#include "api/guards/lists.h"
#include "api/routing/on_groups.h"
#include "protocol/messages/alter_share_group_offsets.h"
#include "protocol/messages/delete_share_group_offsets.h"
#include "protocol/messages/describe_share_group_offsets.h"
#include "runtime/log.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

/// An error of the group takes precedence, so the handler runs even if no topic is left.
template <class Response>
Ruling<Response> with_refused_share_topics(RefusedItems<typename Response::Topic> refused) {
  return Ruling<Response>::editing(
      [refused = std::move(refused)](Pace&, Response& response) mutable {
        if (response.error_code == ErrorCode::kNone) refused.merge_into(response.responses);
      });
}

}  // namespace

Ruling<protocol::DescribeShareGroupOffsetsResponse> describes_offsets(
    Guard& guard, protocol::DescribeShareGroupOffsetsRequest& message) {
  using Response = protocol::DescribeShareGroupOffsetsResponse;
  if (!serves_share_groups(guard.broker))
    return refuse_each<Response>(message, ErrorCode::kUnsupportedVersion);
  // The handler answers only the first mention of a group.
  keep_first(message.groups, [](const auto& group) { return ItemKey{.name = group.group_id}; });
  const auto refusal_of_topic = [&](const auto& topic) -> std::optional<Response::Topic> {
    const auto denial = guard.check(on_topic(Operation::kDescribe, topic.topic_name));
    if (!denial) return std::nullopt;
    return refused_topic<Response::Topic>(guard, topic, *denial);
  };
  std::map<std::string, RefusedItems<Response::Topic>> named;
  auto ruling = refuse_items(message.groups, &Response::groups, [&](auto& group) {
    auto out = refused_group<Response::Group>(guard, Operation::kDescribe, group.group_id);
    if (!out && group.topics) named.try_emplace(group.group_id, *group.topics, refusal_of_topic);
    return out;
  });
  return with_filter(std::move(ruling), [access = guard.access, named = std::move(named)](
                                            Pace& pace, Response& response) mutable {
    for (Response::Group& group : response.groups) {
      if (group.error_code != ErrorCode::kNone) continue;
      if (const auto refused = named.find(group.group_id); refused != named.end())
        refused->second.merge_into(group.topics);
      else
        std::erase_if(group.topics, [&](const Response::Topic& topic) {
          pace.step();
          return !access.shows(on_topic(Operation::kDescribe, topic.topic_name));
        });
    }
  });
}

// A refused topic has its id only if the client may describe it.
Ruling<protocol::AlterShareGroupOffsetsResponse> commits_offsets(
    Guard& guard, protocol::AlterShareGroupOffsetsRequest& message) {
  using Response = protocol::AlterShareGroupOffsetsResponse;
  if (!serves_share_groups(guard.broker))
    return Response{.error_code = ErrorCode::kUnsupportedVersion};
  if (const auto denial = guard.check(on_group_id(Operation::kRead, message.group_id)))
    return guard.filled<Response>(*denial);
  const auto refusal = [&](const auto& topic) -> std::optional<Response::Topic> {
    const auto denial = guard.check(on_topic(Operation::kRead, topic.topic_name));
    if (!denial) {
      guard.audit("alter offsets of share group " + escaped(message.group_id) + " in topic " +
                  escaped(topic.topic_name));
      return std::nullopt;
    }
    auto out = refused_topic<Response::Topic>(guard, topic, *denial);
    if (guard.access.shows(on_topic(Operation::kDescribe, topic.topic_name)))
      if (const TopicRecord* record = resolve_topic(guard.broker, topic.topic_name, {}, false))
        out.topic_id = record->id;
    return out;
  };
  return with_refused_share_topics<Response>({message.topics, refusal});
}

Ruling<protocol::DeleteShareGroupOffsetsResponse> deletes_offsets(
    Guard& guard, protocol::DeleteShareGroupOffsetsRequest& message) {
  using Response = protocol::DeleteShareGroupOffsetsResponse;
  if (!serves_share_groups(guard.broker))
    return Response{.error_code = ErrorCode::kUnsupportedVersion};
  if (const auto denial = guard.check(on_group_id(Operation::kDelete, message.group_id)))
    return guard.filled<Response>(*denial);
  const auto refusal = [&](const auto& topic) -> std::optional<Response::Topic> {
    if (const auto denial = guard.check(on_topic(Operation::kRead, topic.topic_name))) {
      auto out = guard.filled<Response::Topic>(*denial);
      out.topic_name = topic.topic_name;
      return out;
    }
    guard.audit("delete offsets of share group " + escaped(message.group_id) + " in topic " +
                escaped(topic.topic_name));
    return std::nullopt;
  };
  return with_refused_share_topics<Response>({message.topics, refusal});
}

}  // namespace taffrail::handlers
