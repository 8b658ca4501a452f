#include "protocol/messages/share_group_heartbeat.h"

#include "api/routing/groups.h"

namespace taffrail::handlers {

using protocol::ShareGroupHeartbeatRequest;
using protocol::ShareGroupHeartbeatResponse;

Outcome<ShareGroupHeartbeatResponse> share_group_heartbeat(const Request& request,
                                                           ShareGroupHeartbeatRequest message) {
  if (!serves_share_groups(request.broker))
    return ShareGroupHeartbeatResponse{.error_code = protocol::ErrorCode::kUnsupportedVersion};
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return not_coordinator<ShareGroupHeartbeatResponse>();
  const std::string host = "/" + request.connection.peer.host;
  return when_answered<ShareGroupHeartbeatResponse>(
      ask_coordinator(*groups, &group::Service::share_heartbeat, request.version, message,
                      request.connection.client_id, host));
}

}  // namespace taffrail::handlers
