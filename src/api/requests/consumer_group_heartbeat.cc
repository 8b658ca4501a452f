#include "protocol/messages/consumer_group_heartbeat.h"

#include "api/access/access.h"
#include "api/routing/groups.h"

namespace taffrail::handlers {

using protocol::ConsumerGroupHeartbeatRequest;
using protocol::ConsumerGroupHeartbeatResponse;

namespace {

// The coordinator may match a regular expression after the connection has ended.
group::TopicFilter describable_topics(const Request& request) {
  if (request.broker.config().security.acls != security::AclMode::kEnforce) return {};
  return [&broker = request.broker, identity = request.connection.identity,
          host = std::string(host_for_rules(request.connection))](const std::string& topic) {
    return identity &&
           Access(broker, *identity, host, "ConsumerGroupHeartbeat")
               .shows({security::Operation::kDescribe, security::ResourceType::kTopic, topic});
  };
}

}  // namespace

Outcome<ConsumerGroupHeartbeatResponse> consumer_group_heartbeat(
    const Request& request, ConsumerGroupHeartbeatRequest message) {
  if (!serves_consumer_groups(request.broker)) {
    ConsumerGroupHeartbeatResponse response;
    response.error_code = protocol::ErrorCode::kUnsupportedVersion;
    return response;
  }
  group::Service* groups = find_groups(request.broker, message.group_id);
  if (groups == nullptr) return not_coordinator<ConsumerGroupHeartbeatResponse>();
  const std::string host = "/" + request.connection.peer.host;
  return when_answered<ConsumerGroupHeartbeatResponse>(
      ask_coordinator(*groups, &group::Service::consumer_heartbeat, request.version, message,
                      request.connection.client_id, host, describable_topics(request)));
}

}  // namespace taffrail::handlers
