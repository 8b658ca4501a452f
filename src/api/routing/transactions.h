// Requests about transactions: where the coordinator of a transactional id is, and how a handler on
// any shard asks it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "api/common.h"
#include "api/routing/coordinators.h"
#include "txn/service.h"

namespace taffrail::handlers {

/// Whether every broker supports transactions.
bool serves_transactions(BrokerContext& broker);
/// The id's partition of __transaction_state; nothing while the cluster has no coordinators.
std::optional<PartitionKey> transaction_partition(BrokerContext& broker, std::string_view id);

/// Calls a request method of the id's coordinator, on whichever shard that is. The answer is
/// INVALID_REQUEST for an invalid id, and NOT_COORDINATOR if this broker has no replica for the id.
template <class Method, class Message>
Asked<txn::Answer> ask_transactions(BrokerContext& broker, const std::string& id, Method method,
                                    Message message) {
  const auto key = transaction_partition(broker, id);
  const ShardId shard = key ? shard_of(*key, broker.runtime().shape()) : broker.runtime().shard();
  auto ask = [id, key, method, message = std::move(message)](BrokerContext& there,
                                                             txn::Callback reply) mutable {
    using protocol::ErrorCode;
    // The key of a record has 16 bits for the length.
    if (id.empty() || id.size() > INT16_MAX) return reply({ErrorCode::kInvalidRequest});
    txn::Service* service = key ? there.coordinators().find<txn::Service>(*key) : nullptr;
    if (service == nullptr) return reply({ErrorCode::kNotCoordinator});
    (service->*method)(id, std::move(message), std::move(reply));
  };
  return ask_shard<txn::Answer>(broker, shard, std::move(ask));
}

/// Older clients know a fenced producer only as INVALID_PRODUCER_EPOCH (KIP-588).
protocol::ErrorCode error_for_client(const txn::Answer& answer, bool knows_fenced);

/// when_answered() for a response that holds an error code, and perhaps a producer id and epoch.
template <class Response>
Outcome<Response> when_decided(Asked<txn::Answer> asked, bool knows_fenced) {
  return when_answered<Response>(std::move(asked), [knows_fenced](const txn::Answer& answer) {
    Response response;
    response.error_code = error_for_client(answer, knows_fenced);
    if constexpr (requires { response.producer_id; }) {
      response.producer_id = answer.producer.producer;
      response.producer_epoch = answer.producer.epoch;
    }
    return response;
  });
}

}  // namespace taffrail::handlers
