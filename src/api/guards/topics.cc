// Guards of the requests that create, enlarge and delete topics.
#include <fmt/core.h>

#include "api/guards/lists.h"
#include "protocol/messages/create_partitions.h"
#include "protocol/messages/create_topics.h"
#include "protocol/messages/delete_topics.h"
#include "runtime/log.h"

namespace taffrail::handlers {

using protocol::CreatePartitionsResponse;
using protocol::CreateTopicsResponse;
using protocol::DeleteTopicsResponse;
using protocol::ErrorCode;

namespace {

void hide_created_configs(const Access& access, Pace& pace, CreateTopicsResponse& response) {
  for (CreateTopicsResponse::Topic& topic : response.topics) {
    pace.step();
    if (topic.error_code != ErrorCode::kNone ||
        access.shows(on_topic(Operation::kDescribeConfigs, topic.name)))
      continue;
    topic.topic_config_error_code = ErrorCode::kTopicAuthorizationFailed;
    topic.num_partitions = -1;
    topic.replication_factor = -1;
    topic.configs.emplace();
  }
}

std::optional<Denial> check_deletion(Guard& guard, const std::string& name) {
  auto denial = guard.check(on_topic(Operation::kDelete, name));
  // Delete implies Describe, unless a rule denies that.
  if (!denial) return guard.check(on_topic(Operation::kDescribe, name));
  if (guard.access.has(on_topic(Operation::kDescribe, name)) &&
      guard.broker.controller().image().find_topic(std::string_view(name)) == nullptr)
    return Denial{ErrorCode::kUnknownTopicOrPartition,
                  "This server does not host this topic-partition."};
  return denial;
}

std::optional<DeleteTopicsResponse::Topic> refused_deletion(Guard& guard, bool may_delete_all,
                                                            bool purges,
                                                            const std::optional<std::string>& name,
                                                            const TopicId& id) {
  // The controller refuses an item with both a name and an id, or with neither.
  if (name.has_value() != id.is_zero()) return std::nullopt;
  std::optional<Denial> denial;
  if (!may_delete_all)
    denial = name ? check_deletion(guard, *name) : guard.check(Operation::kDelete, id);
  const TopicRecord* by_id = guard.broker.controller().image().find_topic(id);
  if (!denial) {
    guard.audit((purges ? "delete and purge topic " : "delete topic ") + escaped(name ? *name
                                                                                 : by_id
                                                                                     ? by_id->name
                                                                                     : id.text()));
    return std::nullopt;
  }
  auto out = guard.filled<DeleteTopicsResponse::Topic>(*denial);
  out.name = name;
  out.topic_id = id;
  if (by_id != nullptr && guard.access.has(on_topic(Operation::kDescribe, by_id->name)))
    out.name = by_id->name;
  return out;
}

}  // namespace

Ruling<CreateTopicsResponse> creates_topics(Guard& guard, protocol::CreateTopicsRequest& message) {
  const bool may_create_all = guard.access.has(on_cluster(Operation::kCreate));
  const auto refusal = [&](const auto& topic) -> std::optional<CreateTopicsResponse::Topic> {
    const auto denial =
        may_create_all ? std::nullopt : guard.check(on_topic(Operation::kCreate, topic.name));
    if (!denial) {
      if (!message.validate_only) guard.audit("create topic " + escaped(topic.name));
      return std::nullopt;
    }
    auto out = guard.filled<CreateTopicsResponse::Topic>(*denial);
    out.name = topic.name;
    out.configs.emplace();
    return out;
  };
  return with_filter(refuse_items(message.topics, &CreateTopicsResponse::topics, refusal),
                     [access = guard.access](Pace& pace, CreateTopicsResponse& response) {
                       hide_created_configs(access, pace, response);
                     });
}

Ruling<DeleteTopicsResponse> deletes_topics(Guard& guard, protocol::DeleteTopicsRequest& message) {
  // The handler then refuses every topic alike.
  if (!guard.broker.config().may_delete_topics) return {};
  for (std::string& name : std::exchange(message.topic_names, {}))
    message.topics.push_back({std::move(name), {}, {}});
  const bool may_delete_all = guard.access.has(on_cluster(Operation::kDelete));
  return refuse_items(message.topics, &DeleteTopicsResponse::responses, [&](const auto& topic) {
    return refused_deletion(guard, may_delete_all, message.purge, topic.name, topic.topic_id);
  });
}

Ruling<CreatePartitionsResponse> alters_topics(Guard& guard,
                                               protocol::CreatePartitionsRequest& message) {
  const auto refusal = [&](const auto& topic) -> std::optional<CreatePartitionsResponse::Topic> {
    if (const auto denial = guard.check(on_topic(Operation::kAlter, topic.name))) {
      auto out = guard.filled<CreatePartitionsResponse::Topic>(*denial);
      out.name = topic.name;
      return out;
    }
    if (!message.validate_only)
      guard.audit(fmt::format("give topic {} {} partitions", escaped(topic.name), topic.count));
    return std::nullopt;
  };
  return refuse_items(message.topics, &CreatePartitionsResponse::results, refusal);
}

}  // namespace taffrail::handlers
