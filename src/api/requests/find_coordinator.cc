// FindCoordinator names the leader of the key's partition of __consumer_offsets or
// __transaction_state. The first question creates the topic.
#include "protocol/messages/find_coordinator.h"

#include "api/internal_topics.h"
#include "api/routing/on_groups.h"
#include "api/routing/pace.h"
#include "api/routing/transactions.h"

namespace taffrail::handlers {

using protocol::CoordinatorType;
using protocol::ErrorCode;
using protocol::FindCoordinatorRequest;
using protocol::FindCoordinatorResponse;

namespace {

using Coordinator = FindCoordinatorResponse::Coordinator;

Coordinator refused(const std::string& key, ErrorCode why, const char* message) {
  Coordinator out;
  out.key = key;
  out.port = -1;
  out.error_code = why;
  out.error_message = message;
  return out;
}

Coordinator find(BrokerContext& broker, const std::string& listener, CoordinatorType type,
                 const std::string& key) {
  if (type < CoordinatorType::kGroup || type > CoordinatorType::kShare)
    return refused(key, ErrorCode::kInvalidRequest, "unknown coordinator type");
  const bool of_group = type == CoordinatorType::kGroup;
  if (type == CoordinatorType::kTransaction && !serves_transactions(broker))
    return refused(key, ErrorCode::kCoordinatorNotAvailable,
                   "transactions become available when every broker of the cluster is upgraded");
  if (type == CoordinatorType::kShare)
    return refused(key, ErrorCode::kCoordinatorNotAvailable,
                   "there is no share coordinator, because each partition keeps its own queues");
  const auto partition =
      of_group ? coordinator_of(broker, key) : transaction_partition(broker, key);
  if (!partition)
    return refused(key, ErrorCode::kCoordinatorNotAvailable,
                   of_group ? "the offsets topic does not exist yet"
                            : "the transactions topic does not exist yet");
  const BrokerId leader = leader_of(broker, *partition).first;
  const auto address = leader == kNoBroker ? std::nullopt : address_of(broker, leader, listener);
  if (!address)
    return refused(key, ErrorCode::kCoordinatorNotAvailable,
                   "the coordinator's partition has no reachable leader");
  Coordinator out;
  out.key = key;
  out.node_id = leader;
  out.host = address->host;
  out.port = address->port;
  return out;
}

FindCoordinatorResponse find_all(Pace& pace, BrokerContext& broker, const std::string& listener,
                                 int16_t version, const FindCoordinatorRequest& message) {
  FindCoordinatorResponse response;
  if (version < 4) {
    const Coordinator found = find(broker, listener, message.key_type, message.key);
    response.error_code = found.error_code;
    response.error_message = found.error_message;
    response.node_id = found.node_id;
    response.host = found.host;
    response.port = found.port;
    return response;
  }
  response.coordinators.reserve(message.coordinator_keys.size());
  for (const std::string& key : message.coordinator_keys) {
    response.coordinators.push_back(find(broker, listener, message.key_type, key));
    pace.step();
  }
  return response;
}

bool is_settled(const FindCoordinatorResponse& response) {
  if (response.error_code != ErrorCode::kNone) return false;
  for (const Coordinator& c : response.coordinators)
    if (c.error_code != ErrorCode::kNone) return false;
  return true;
}

}  // namespace

Outcome<FindCoordinatorResponse> find_coordinator(const Request& request,
                                                  FindCoordinatorRequest message) {
  BrokerContext& broker = request.broker;
  const bool of_group = message.key_type == CoordinatorType::kGroup;
  const bool served = of_group || (message.key_type == CoordinatorType::kTransaction &&
                                   serves_transactions(broker));
  const std::string_view topic = of_group ? kOffsetsTopic : kTransactionsTopic;
  if (!served || broker.controller().image().find_topic(topic) != nullptr) {
    const size_t steps = message.coordinator_keys.size();
    return built_in_turns<FindCoordinatorResponse>(
        broker, steps,
        [&broker, &connection = request.connection, version = request.version,
         message = std::move(message)](Pace& pace) {
          return find_all(pace, broker, connection.listener, version, message);
        });
  }
  return Outcome<FindCoordinatorResponse>::later(
      [&broker, topic, listener = request.connection.listener, version = request.version,
       message = std::move(message)](Task& task) {
        const Instant deadline = broker.runtime().now() + 5_s;
        ensure_internal_topic(task, broker, topic, deadline);
        // A moment for the first leaders: who is told that there is none waits longer than that.
        Pace pace(task);
        FindCoordinatorResponse found = find_all(pace, broker, listener, version, message);
        const Instant until = std::min(deadline, broker.runtime().now() + 1_s);
        while (!is_settled(found) && broker.runtime().now() < until &&
               broker.runtime().sleep_for(task, 10_ms))
          found = find_all(pace, broker, listener, version, message);
        return found;
      });
}

}  // namespace taffrail::handlers
