// Finds the coordinator of a group, and routes requests about groups to their coordinators' shards.
#pragma once

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/common.h"
#include "api/items.h"
#include "api/routing/other_shard.h"

namespace taffrail::handlers {

/// The group's offsets partition. As in Kafka, it follows from Java's hash of the UTF-16 name.
int32_t group_partition(std::string_view group, int32_t partitions);
/// Nothing before the offsets topic exists.
std::optional<PartitionKey> coordinator_of(BrokerContext& broker, std::string_view group);
/// The shard that serves requests about the group; the caller's shard if there is no offsets topic.
ShardId shard_of_group(BrokerContext& broker, std::string_view group);

/// A request about one group, on the group's shard.
template <class Message>
Outcome<typename Message::Response> on_group(const Request& request, Message message,
                                             Handler<Message> handler) {
  const ShardId shard = shard_of_group(request.broker, message.group_id);
  return on_shard(request, shard, std::move(message), handler);
}

/// The list of groups in a request or response, whichever name Kafka gives that field.
/// Transactions are spread over the shards in the same way.
auto& groups_of(auto& message) {
  if constexpr (requires { message.groups; })
    return message.groups;
  else if constexpr (requires { message.group_ids; })
    return message.group_ids;
  else if constexpr (requires { message.groups_names; })
    return message.groups_names;
  else if constexpr (requires { message.transaction_states; })
    return message.transaction_states;
  else
    return message.results;
}

const std::string& name_of_group(const auto& group) {
  if constexpr (requires { group.group_id; })
    return group.group_id;
  else
    return group;
}

/// A response in which each group of `message` has the error.
template <class Response>
Response refuse_each(const auto& message, protocol::ErrorCode error) {
  Response response;
  for (const auto& asked : groups_of(message)) {
    auto& group = groups_of(response).emplace_back();
    group.group_id = name_of_group(asked);
    group.error_code = error;
  }
  return response;
}

/// Merges a shard's response into `whole`. An error of the whole response replaces all results.
template <class Response>
void add_answer(Response& whole, Response answer) {
  if constexpr (requires { whole.error_code; }) {
    if (answer.error_code != protocol::ErrorCode::kNone) whole.error_code = answer.error_code;
    if (whole.error_code != protocol::ErrorCode::kNone) return groups_of(whole).clear();
  }
  if constexpr (requires { whole.unknown_state_filters; })
    whole.unknown_state_filters = std::move(answer.unknown_state_filters);
  std::move(groups_of(answer).begin(), groups_of(answer).end(),
            std::back_inserter(groups_of(whole)));
}

/// Handles each message on its shard, and merges the responses.
template <class Message>
Outcome<typename Message::Response> on_shards(const Request& request,
                                              std::map<ShardId, Message> messages,
                                              Handler<Message> handler) {
  using Response = typename Message::Response;
  const ShardId here = request.broker.runtime().shard();
  if (messages.empty()) return Response{};
  if (messages.size() == 1 && messages.begin()->first == here)
    return handler(request, std::move(messages.begin()->second));
  std::vector<std::unique_ptr<Forwarded>> away;
  std::optional<Outcome<Response>> own;
  for (auto& [shard, message] : messages) {
    if (shard == here)
      own = handler(request, std::move(message));
    else
      away.push_back(std::make_unique<Forwarded>(
          request, shard, ShardCallOf<Message>::make(std::move(message), handler)));
  }
  return Outcome<Response>::later([own = std::move(own), away = std::move(away)](
                                      Task& task) mutable -> std::optional<Response> {
    Response whole;
    if (own) {
      if (auto& later = own->finish) {
        std::optional<Response> answer = later(task);
        if (!answer) return std::nullopt;
        add_answer(whole, std::move(*answer));
      } else {
        add_answer(whole, std::move(*own->now));
      }
    }
    for (auto& forwarded : away) {
      std::optional<Response> answer = ShardCallOf<Message>::take_response(forwarded->wait(task));
      if (!answer) return std::nullopt;
      add_answer(whole, std::move(*answer));
    }
    return whole;
  });
}

/// A request about many groups: each on its own shard.
template <class Message>
Outcome<typename Message::Response> on_groups(const Request& request, Message message,
                                              Handler<Message> handler) {
  auto groups = std::exchange(groups_of(message), {});
  std::map<ShardId, Message> messages;
  for (auto& group : groups) {
    const ShardId shard = shard_of_group(request.broker, name_of_group(group));
    groups_of(messages.try_emplace(shard, message).first->second).push_back(std::move(group));
  }
  return on_shards(request, std::move(messages), handler);
}

/// A request about all groups.
template <class Message>
Outcome<typename Message::Response> on_every_shard(const Request& request, Message message,
                                                   Handler<Message> handler) {
  std::map<ShardId, Message> messages;
  for (uint32_t shard = 0; shard < request.broker.runtime().shard_count(); ++shard)
    messages[ShardId(shard)] = message;
  return on_shards(request, std::move(messages), handler);
}

}  // namespace taffrail::handlers
