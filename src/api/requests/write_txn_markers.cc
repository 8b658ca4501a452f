// WriteTxnMarkers lets an operator abort a transaction that hangs in a partition (KIP-664).
// Coordinators have messages of their own, so no request commits anything this way.
#include "protocol/messages/write_txn_markers.h"

#include "api/items.h"
#include "api/routing/on_partitions.h"
#include "api/routing/pace.h"
#include "api/routing/transactions.h"
#include "partition/mirror/mirroring.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::WriteTxnMarkersResponse;

namespace {

constexpr Duration kMarkerTimeout = 10_s;

void abort_in_partition(BrokerContext& broker, const std::string& topic, int32_t partition,
                        TransactionMark mark, const std::function<void(ErrorCode)>& reply) {
  if (mark.commit) return reply(ErrorCode::kClusterAuthorizationFailed);
  const auto leader = find_leader(broker, topic, partition, -1);
  if (!leader) return reply(leader.error());
  if ((*leader)->mirroring().has_foreign_producers()) return reply(ErrorCode::kPolicyViolation);
  const ProducerState* state = (*leader)->producer_table().find(mark.producer);
  if (state == nullptr) return reply(ErrorCode::kNone);
  if (mark.epoch != state->epoch) return reply(ErrorCode::kInvalidProducerEpoch);
  if (state->coordinator != Term{} && mark.coordinator < state->coordinator)
    return reply(ErrorCode::kTransactionCoordinatorFenced);
  if (state->open == kNoOffset) return reply(ErrorCode::kNone);
  broker.runtime().log().warn("txn",
                              "{}-{}: a client requests the abort of the transaction of producer "
                              "{} that began at offset {}",
                              topic, partition, mark.producer.value, state->open.value);
  // A higher term from a client would fence the real coordinator for good.
  mark.coordinator = state->coordinator;
  (*leader)->mark(mark, [reply](Marked marked) {
    reply(marked == Marked::kWritten ? ErrorCode::kNone : ErrorCode::kNotLeaderOrFollower);
  });
}

// The partitions take their turns: operators name one, and a long list must not cost much memory.
WriteTxnMarkersResponse::Marker write_marker(Task& task, Pace& pace, BrokerContext& broker,
                                             const protocol::WriteTxnMarkersRequest::Marker& asked,
                                             Instant deadline) {
  const TransactionMark mark{.producer = asked.producer_id,
                             .epoch = asked.producer_epoch,
                             .commit = asked.transaction_result,
                             .version = 1,
                             .start = 0,
                             .coordinator = Term(asked.coordinator_epoch),
                             .leader = {}};
  WriteTxnMarkersResponse::Marker out{.producer_id = asked.producer_id};
  for (const auto& topic : asked.topics) {
    out.topics.push_back({.name = topic.name});
    for (const int32_t partition : topic.partition_indexes) {
      pace.step();
      ErrorCode code = ErrorCode::kRequestTimedOut;
      if (broker.runtime().now() < deadline && !task.cancelled()) {
        const auto ask = [name = bounded_topic(topic.name), partition, mark](BrokerContext& there,
                                                                             auto reply) {
          abort_in_partition(there, name, partition, mark, reply);
        };
        const ShardId shard = shard_of_partition(broker, record_of_topic(broker, topic), partition);
        code = ask_shard<ErrorCode>(broker, shard, ask)->take(task, deadline).value_or(code);
      }
      out.topics.back().partitions.push_back({partition, code, {}});
    }
  }
  return out;
}

}  // namespace

Outcome<WriteTxnMarkersResponse> write_txn_markers(const Request& request,
                                                   protocol::WriteTxnMarkersRequest message) {
  return Outcome<WriteTxnMarkersResponse>::later(
      [&broker = request.broker, message = std::move(message)](Task& task) {
        const Instant deadline = broker.runtime().now() + kMarkerTimeout;
        WriteTxnMarkersResponse response;
        Pace pace(task);
        for (const auto& asked : message.markers)
          response.markers.push_back(write_marker(task, pace, broker, asked, deadline));
        return response;
      });
}

}  // namespace taffrail::handlers
