#include "protocol/messages/heartbeat.h"

#include "api/routing/groups.h"

namespace taffrail::handlers {

using protocol::HeartbeatRequest;
using protocol::HeartbeatResponse;

Outcome<HeartbeatResponse> heartbeat(const Request& request, HeartbeatRequest message) {
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return not_coordinator<HeartbeatResponse>();
  return when_answered<HeartbeatResponse>(
      ask_coordinator(*groups, &group::Service::heartbeat, request.version, message));
}

}  // namespace taffrail::handlers
