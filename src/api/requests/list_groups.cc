#include "protocol/messages/list_groups.h"

#include <algorithm>
#include <cctype>

#include "api/routing/groups.h"
#include "base/text/strings.h"

namespace taffrail::handlers {

using protocol::ListGroupsRequest;
using protocol::ListGroupsResponse;

namespace {

bool holds(const std::vector<std::string>& filter, const std::string& word) {
  const auto same = [&](const std::string& other) { return equal_ignoring_case(word, other); };
  return filter.empty() || std::any_of(filter.begin(), filter.end(), same);
}

}  // namespace

Outcome<ListGroupsResponse> list_groups(const Request& request, ListGroupsRequest message) {
  ListGroupsResponse response;
  for (group::Service* groups : request.broker.coordinators().all<group::Service>()) {
    if (groups->is_opening()) {
      response.groups.clear();
      response.error_code = protocol::ErrorCode::kCoordinatorLoadInProgress;
      return response;
    }
    for (auto& group : groups->list().value_or(std::vector<ListGroupsResponse::Group>()))
      if (holds(message.states_filter, group.group_state) &&
          holds(message.types_filter, group.group_type))
        response.groups.push_back(std::move(group));
  }
  return response;
}

}  // namespace taffrail::handlers
