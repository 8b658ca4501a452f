// AddOffsetsToTxn adds the group's partition of the offsets topic to a transaction of version 1.
#include "protocol/messages/add_offsets_to_txn.h"

#include "api/internal_topics.h"
#include "api/routing/on_groups.h"
#include "api/routing/transactions.h"

namespace taffrail::handlers {

using protocol::AddOffsetsToTxnResponse;

namespace {

Asked<txn::Answer> add_group(BrokerContext& broker, const PartitionKey& group, Instant connected_at,
                             const protocol::AddOffsetsToTxnRequest& message) {
  const txn::AddRequest add{.producer = {message.producer_id, message.producer_epoch},
                            .version = 1,
                            .partitions = {{group, std::string(kOffsetsTopic)}},
                            .connected_at = connected_at};
  return ask_transactions(broker, message.transactional_id, &txn::Service::add_partitions, add);
}

}  // namespace

Outcome<AddOffsetsToTxnResponse> add_offsets_to_txn(const Request& request,
                                                    protocol::AddOffsetsToTxnRequest message) {
  BrokerContext& broker = request.broker;
  const bool knows_fenced = request.version >= 2;
  const Instant connected_at = request.connection.accepted_at;
  if (const auto group = coordinator_of(broker, message.group_id))
    return when_decided<AddOffsetsToTxnResponse>(add_group(broker, *group, connected_at, message),
                                                 knows_fenced);
  // A producer looks for the group's coordinator only afterwards, so it may be the first to need
  // the offsets topic.
  return Outcome<AddOffsetsToTxnResponse>::later(
      [&broker, knows_fenced, connected_at, message = std::move(message)](Task& task) {
        ensure_internal_topic(task, broker, kOffsetsTopic, broker.runtime().now() + 5_s);
        txn::Answer answer{protocol::ErrorCode::kCoordinatorNotAvailable};
        if (const auto group = coordinator_of(broker, message.group_id))
          answer = add_group(broker, *group, connected_at, message)->take(task).value_or(answer);
        return AddOffsetsToTxnResponse{.error_code = error_for_client(answer, knows_fenced)};
      });
}

}  // namespace taffrail::handlers
