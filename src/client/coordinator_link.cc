#include "client/coordinator_link.h"

#include <utility>

#include "protocol/messages/find_coordinator.h"

namespace taffrail::client {

using protocol::ErrorCode;

Result<FoundCoordinator> find_coordinator(Task& task, Cluster& cluster, const std::string& key,
                                          Instant deadline, protocol::CoordinatorType type) {
  const auto any = TRY(cluster.connect_any(task, deadline));
  protocol::FindCoordinatorRequest request;
  const int16_t version = TRY(any->version_of(protocol::ApiKey::kFindCoordinator));
  request.key_type = type;
  if (version >= 4)
    request.coordinator_keys = {key};
  else
    request.key = key;
  const auto answer = TRY(any->call(task, request, deadline, version));
  protocol::FindCoordinatorResponse::Coordinator found;
  if (version >= 4) {
    if (answer.coordinators.size() != 1) return mismatched_response("FindCoordinator");
    found = answer.coordinators[0];
  } else {
    found.node_id = answer.node_id;
    found.host = answer.host;
    found.port = answer.port;
    found.error_code = answer.error_code;
    found.error_message = answer.error_message;
  }
  if (is_denial(found.error_code)) {
    const std::string said = found.error_message.value_or("");
    return std::unexpected(kafka_error(found.error_code, said.empty() ? key : key + ": " + said));
  }
  if (found.error_code != ErrorCode::kNone) return FoundCoordinator{found.error_code, {}, {}};
  if (found.port <= 0 || found.port > UINT16_MAX)
    return fail(Errc::kCorrupt, "the FindCoordinator response has no valid port");
  return FoundCoordinator{ErrorCode::kNone, found.node_id,
                          Endpoint{found.host, static_cast<uint16_t>(found.port)}};
}

void CoordinatorLink::close(Task& task) {
  if (const auto closing = std::exchange(connection_, nullptr)) closing->close(task);
}

Result<std::shared_ptr<KafkaConnection>> CoordinatorLink::connect(Task& task, Instant deadline) {
  const Mutex::Lock held = TRY(dialing_.lock(task, deadline));
  if (connection_ && connection_->is_open()) return connection_;
  close(task);
  const FoundCoordinator found = TRY(find_coordinator(task, cluster_, key_, deadline, type_));
  if (found.error != ErrorCode::kNone)
    return fail(Errc::kUnavailable, kafka_error(found.error, key_));
  connection_ = TRY(KafkaConnection::dial(task, cluster_.runtime(), found.at,
                                          cluster_.options().connection, deadline));
  ++dialled_;
  return connection_;
}

bool CoordinatorLink::moved(ErrorCode code) {
  if (code == ErrorCode::kCoordinatorLoadInProgress) return true;
  if (code != ErrorCode::kNotCoordinator && code != ErrorCode::kCoordinatorNotAvailable)
    return false;
  if (connection_)
    connection_->shut({Errc::kClosed, "the coordinator has moved to another broker"});
  return true;
}

}  // namespace taffrail::client
