#include "protocol/messages/sync_group.h"

#include "api/routing/groups.h"

namespace taffrail::handlers {

using protocol::SyncGroupRequest;
using protocol::SyncGroupResponse;

Outcome<SyncGroupResponse> sync_group(const Request& request, SyncGroupRequest message) {
  // From v5 on a member must send the protocol type and name (KIP-559).
  if (request.version >= 5 && (!message.protocol_type || !message.protocol_name)) {
    SyncGroupResponse response;
    response.error_code = protocol::ErrorCode::kInconsistentGroupProtocol;
    return response;
  }
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return not_coordinator<SyncGroupResponse>();
  return when_answered<SyncGroupResponse>(
      ask_coordinator(*groups, &group::Service::sync, request.version, message));
}

}  // namespace taffrail::handlers
