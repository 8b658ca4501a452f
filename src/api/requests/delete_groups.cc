#include "protocol/messages/delete_groups.h"

#include "api/routing/groups.h"

namespace taffrail::handlers {

using protocol::DeleteGroupsRequest;
using protocol::DeleteGroupsResponse;

Outcome<DeleteGroupsResponse> delete_groups(const Request& request, DeleteGroupsRequest message) {
  return ask_each<DeleteGroupsResponse>(request, std::move(message.groups_names),
                                        &group::Service::remove,
                                        [](DeleteGroupsResponse::Deleted&) {});
}

}  // namespace taffrail::handlers
