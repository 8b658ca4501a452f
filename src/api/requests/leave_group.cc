#include "protocol/messages/leave_group.h"

#include "api/routing/groups.h"

namespace taffrail::handlers {

using protocol::LeaveGroupRequest;
using protocol::LeaveGroupResponse;

Outcome<LeaveGroupResponse> leave_group(const Request& request, LeaveGroupRequest message) {
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return not_coordinator<LeaveGroupResponse>();
  return when_answered<LeaveGroupResponse>(
      ask_coordinator(*groups, &group::Service::leave, request.version, message));
}

}  // namespace taffrail::handlers
