// JoinGroup is answered when the phase ends in which members join, which may take as long as the
// slowest of them.
#include "protocol/messages/join_group.h"

#include "api/routing/groups.h"
#include "base/text/strings.h"

namespace taffrail::handlers {

using protocol::JoinGroupRequest;
using protocol::JoinGroupResponse;

namespace {

// A join that failed has no protocol, which versions before v7 can only tell by an empty name.
JoinGroupResponse joined(JoinGroupResponse response, int16_t version) {
  if (version >= 7 && response.protocol_name == "") response.protocol_name.reset();
  return response;
}

}  // namespace

Outcome<JoinGroupResponse> join_group(const Request& request, JoinGroupRequest message) {
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) {
    auto response = not_coordinator<JoinGroupResponse>();
    response.member_id = message.member_id;
    return joined(std::move(response), request.version);
  }
  // Java's address format, which tools display.
  const std::string host = "/" + request.connection.peer.host;
  return when_answered<JoinGroupResponse>(
      ask_coordinator(*groups, &group::Service::join, request.version, message,
                      request.connection.client_id, host),
      [version = request.version](group::Answer& answer) {
        return joined(std::move(std::get<JoinGroupResponse>(answer)), version);
      });
}

}  // namespace taffrail::handlers
