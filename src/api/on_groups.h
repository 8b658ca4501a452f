// Finds the coordinator of a group, and routes requests about groups to their coordinators' shards.
#pragma once

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "api/common.h"
#include "api/coordinators.h"
#include "api/items.h"
#include "api/other_shard.h"
#include "api/pace.h"
#include "group/service.h"

namespace taffrail::handlers {

/// The group's offsets partition. As in Kafka, it follows from Java's hash of the UTF-16 name.
int32_t group_partition(std::string_view group, int32_t partitions);
/// Nothing before the offsets topic exists.
std::optional<PartitionKey> coordinator_of(BrokerContext& broker, std::string_view group);
/// The shard that serves requests about the group; the caller's shard if there is no offsets topic.
ShardId shard_of_group(BrokerContext& broker, std::string_view group);
/// The replica of the group's coordinator on this shard; null if there is none.
group::Service* find_groups(BrokerContext& broker, std::string_view group);

/// when_answered() for an answer that is already the response.
template <class Response>
Outcome<Response> when_answered(Asked<group::Answer> asked) {
  return when_answered<Response>(std::move(asked), [](group::Answer& answer) {
    return std::move(std::get<Response>(answer));
  });
}

template <class Response>
Response not_coordinator() {
  Response response;
  response.error_code = protocol::ErrorCode::kNotCoordinator;
  return response;
}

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
  std::vector<std::unique_ptr<Forwarded<Message>>> away;
  std::optional<Outcome<Response>> own;
  for (auto& [shard, message] : messages) {
    if (shard == here)
      own = handler(request, std::move(message));
    else
      away.push_back(
          std::make_unique<Forwarded<Message>>(request, shard, std::move(message), handler));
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
      std::optional<Response> answer = forwarded->wait(task);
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

/// One group that is asked about, or refused at once.
template <class GroupPiece>
struct AskedGroup {
  Asked<group::Answer> asked;
  GroupPiece refused;
};

/// A request method of group::Service that takes only a version and a group id.
using GroupMethod = void (group::Service::*)(int16_t, const std::string&, group::Callback);

/// Calls `method` for each of the groups, all of which belong to this shard. The answers are put
/// into groups_of(Response) in the same order, and `finish(GroupPiece&)` is called for each. A long
/// list is asked in rounds.
template <class Response, class Finish>
Outcome<Response> ask_each(const Request& request, std::vector<std::string> groups,
                           GroupMethod method, Finish finish) {
  using GroupPiece = std::remove_cvref_t<decltype(groups_of(std::declval<Response&>())[0])>;
  using Round = std::vector<AskedGroup<GroupPiece>>;
  const auto ask_from = [&broker = request.broker, version = request.version, method](
                            std::span<const std::string> names, size_t first) {
    constexpr size_t kGroupsPerRound = 500;
    Round round;
    for (const std::string& name :
         names.subspan(first, std::min(kGroupsPerRound, names.size() - first))) {
      AskedGroup<GroupPiece>& one = round.emplace_back();
      if (group::Service* service = find_groups(broker, name)) {
        one.asked = ask_coordinator(*service, method, version, name);
      } else {
        one.refused.group_id = name;
        one.refused.error_code = protocol::ErrorCode::kNotCoordinator;
      }
    }
    return round;
  };
  const auto gather = [finish](Round& round, Response& response) {
    for (AskedGroup<GroupPiece>& piece : round)
      finish(groups_of(response).emplace_back(
          piece.asked == nullptr ? std::move(piece.refused)
                                 : std::move(std::get<GroupPiece>(piece.asked->answer))));
  };
  Round round = ask_from(groups, 0);
  const bool done = std::all_of(round.begin(), round.end(), [](const auto& piece) {
    return piece.asked == nullptr || piece.asked->done.is_set();
  });
  if (done && round.size() == groups.size()) {
    Response response;
    gather(round, response);
    return response;
  }
  return Outcome<Response>::later([round = std::move(round), groups = std::move(groups), ask_from,
                                   gather](Task& task) mutable -> std::optional<Response> {
    Response response;
    groups_of(response).reserve(groups.size());
    for (;;) {
      for (auto& piece : round)
        if (piece.asked != nullptr && !piece.asked->done.wait(task)) return std::nullopt;
      gather(round, response);
      if (groups_of(response).size() == groups.size()) return response;
      give_way(task);
      if (task.cancelled()) return std::nullopt;
      round = ask_from(groups, groups_of(response).size());
    }
  });
}

}  // namespace taffrail::handlers
