// What the requests that describe classic, consumer, share and streams groups have in common.
#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "api/access/access.h"
#include "api/routing/groups.h"

namespace taffrail::handlers {

/// Describes each group of `message` once, with the client's authorized operations if it asks for
/// them. `name` is the request's name, and is a literal. `complete` may add to each group that is
/// described without an error.
template <class Message, class Complete = std::identity,
          class Response = typename Message::Response>
Outcome<Response> describe_each(const Request& request, Message message, GroupMethod method,
                                std::string_view name, Complete complete = {}) {
  keep_first(groups_of(message));
  const auto finish = [complete, is_wanted = message.include_authorized_operations,
                       access = Access(request.broker, request.connection, name)](auto& group) {
    if (group.error_code != protocol::ErrorCode::kNone) return;
    (void)complete(group);
    if (is_wanted)
      group.authorized_operations =
          access.operations(security::ResourceType::kGroup, group.group_id);
  };
  return ask_each<Response>(request, std::move(groups_of(message)), method, finish);
}

}  // namespace taffrail::handlers
