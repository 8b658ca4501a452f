// Shared code for requests about the metadata quorum. Brokers forward them to group 0's leader.
#pragma once

#include <optional>
#include <string>

#include "api/common.h"

namespace taffrail::handlers {

constexpr Duration kQuorumTimeout = 30_s;
constexpr Duration kQuorumLook = 100_ms;

/// Errors: as Controller::submit.
inline Result<QuorumView> ask_quorum(Task& task, BrokerContext& broker, Instant deadline) {
  ControllerReply reply = TRY(broker.controller().submit(task, DescribeQuorumCommand{}, deadline));
  if (!reply.quorum)
    return fail(Errc::kCorrupt, "the controller's response does not match the request");
  return *std::move(reply.quorum);
}

/// Waits until this broker's image shows every change that was acknowledged before the call. From
/// version 0.5 on, the controller answers an empty change only after it has confirmed that it still
/// leads.
inline Result<> await_current_image(Task& task, BrokerContext& broker, Instant deadline) {
  TRY(broker.controller().submit(task, AlterConfigsCommand{}, deadline));
  return {};
}

// The vote is recorded; then the members change, one step after the other.
template <class Response>
Response change_voter(Task& task, BrokerContext& broker, const ChangeVoterCommand& command,
                      bool wait, Instant deadline) {
  Response response;
  const ItemReply item = items_of(broker.controller().submit(task, command, deadline), 1).front();
  response.error_code = item.error;
  response.error_message = message_of(item);
  while (wait && response.error_code == protocol::ErrorCode::kNone) {
    const Result<QuorumView> quorum = ask_quorum(task, broker, deadline);
    if (quorum && quorum->is_voter(command.replica.node) == command.vote) break;
    if (!broker.runtime().sleep_for(task, kQuorumLook)) break;
    if (broker.runtime().now() < deadline) continue;
    response.error_code = protocol::ErrorCode::kRequestTimedOut;
    response.error_message = "The change is recorded, but the set of voters has not changed yet.";
  }
  return response;
}

/// Answers a client that believes to be in another cluster.
template <class Response>
std::optional<Response> wrong_cluster(BrokerContext& broker,
                                      const std::optional<std::string>& cluster) {
  if (!cluster || *cluster == broker.cluster_for_clients()) return std::nullopt;
  Response response;
  response.error_code = protocol::ErrorCode::kInconsistentClusterId;
  response.error_message = "The clusterId in the request does not match that found on the server";
  return response;
}

/// Answers an id or an address that cannot be.
template <class Response>
Response invalid_request(const char* why) {
  Response response;
  response.error_code = protocol::ErrorCode::kInvalidRequest;
  response.error_message = why;
  return response;
}

}  // namespace taffrail::handlers
