#include "api/routing/private_requests.h"

#include <fmt/core.h>

#include "api/access/access.h"
#include "api/quorum.h"
#include "net/peer_channel.h"

namespace taffrail {

std::optional<PrivateRefusal> refuse_sender(const Access& access, Sender sender,
                                            const SuperUserAction& what) {
  using security::Operation;
  constexpr auto kDenied = protocol::ErrorCode::kClusterAuthorizationFailed;
  const auto unless_permitted = [&](Operation operation) -> std::optional<PrivateRefusal> {
    if (access.permits(on_cluster(operation))) return std::nullopt;
    return PrivateRefusal{kDenied, access.refusal_text(on_cluster(operation))};
  };
  switch (sender) {
    case Sender::kAnyone:
      return std::nullopt;
    case Sender::kDescribe:
      return unless_permitted(Operation::kDescribe);
    case Sender::kDescribeAndConfigs:
      if (auto refusal = unless_permitted(Operation::kDescribe)) return refusal;
      return unless_permitted(Operation::kDescribeConfigs);
    case Sender::kAlter:
      return unless_permitted(Operation::kAlter);
    case Sender::kSuperUser:
      if (access.permits_super_user(what.name)) return std::nullopt;
      return PrivateRefusal{kDenied, std::string(what.refusal)};
    case Sender::kBroker:
      break;
  }
  return PrivateRefusal{protocol::ErrorCode::kInvalidRequest, "Only brokers send this request."};
}

PrivateRefusal refusal_for(const Error& error) {
  using protocol::ErrorCode;
  std::string message = error.message.empty() ? error.text() : error.message;
  switch (error.code) {
    case Errc::kTimedOut:
      return {ErrorCode::kRequestTimedOut, std::move(message)};
    case Errc::kNotLeader:
      return {ErrorCode::kNotController, std::move(message)};
    case Errc::kNotFound:
      return {ErrorCode::kResourceNotFound, std::move(message)};
    case Errc::kUnsupported:
      return {ErrorCode::kUnsupportedVersion, std::move(message)};
    case Errc::kInvalid:
    case Errc::kRefused:
    case Errc::kExists:
    case Errc::kCorrupt:
    case Errc::kTooLarge:
      return {ErrorCode::kInvalidRequest, std::move(message)};
    default:
      return {ErrorCode::kBrokerNotAvailable, std::move(message)};
  }
}

Result<> confirm_metadata_leadership(Task& task, BrokerContext& broker, Instant deadline) {
  if (broker.controller().leader() == broker.id())
    TRY(handlers::await_current_image(task, broker, deadline));
  if (broker.controller().leader() == broker.id()) return {};
  return fail(Errc::kNotLeader, broker.controller().leader() == kNoBroker
                                    ? "the leader of the metadata is not known"
                                    : "the metadata has another leader");
}

Result<Slice> call_node(Task& task, BrokerContext& broker, BrokerId node, const char* service,
                        const std::string& body, Instant deadline) {
  Result<Slice> answer =
      broker.channel().call(task, node, service, Chain{Slice(as_bytes(body))}, deadline);
  if (answer) return answer;
  return fail(Errc::kUnavailable,
              fmt::format("node {} does not answer: {}", node.value, answer.error().text()));
}

}  // namespace taffrail
