// Guards of the requests about producer ids and transactions.
#include <fmt/core.h>

#include "api/guards/lists.h"
#include "base/internal_topics.h"
#include "protocol/messages/add_offsets_to_txn.h"
#include "protocol/messages/add_partitions_to_txn.h"
#include "protocol/messages/describe_transactions.h"
#include "protocol/messages/end_txn.h"
#include "protocol/messages/hidden_transactions.h"
#include "protocol/messages/init_producer_id.h"
#include "protocol/messages/list_transactions.h"
#include "protocol/messages/write_txn_markers.h"

namespace taffrail::handlers {

using protocol::AddPartitionsToTxnResponse;
using protocol::DescribeTransactionsResponse;
using protocol::ErrorCode;

Ruling<protocol::InitProducerIdResponse> writes_anything(Guard& guard,
                                                         protocol::InitProducerIdRequest& message) {
  std::optional<Denial> denial;
  if (const auto& id = message.transactional_id) {
    denial = guard.check(on_transactional_id(Operation::kWrite, *id));
    if (!denial && message.enable_2_pc)
      denial = guard.check(on_transactional_id(Operation::kTwoPhaseCommit, *id));
  } else if (!guard.access.has_on_any(Operation::kWrite, security::ResourceType::kTopic)) {
    denial = guard.check(on_cluster(Operation::kIdempotentWrite));
  }
  if (!denial) return {};
  return guard.filled<protocol::InitProducerIdResponse>(*denial);
}

// Either all partitions are added or none, so one refusal answers the whole request.
Ruling<AddPartitionsToTxnResponse> writes_transaction(
    Guard& guard, protocol::AddPartitionsToTxnRequest& message) {
  if (guard.version >= 4) {
    const auto denial = guard.check(on_cluster(Operation::kClusterAction));
    if (!denial) return {};
    return guard.filled<AddPartitionsToTxnResponse>(*denial);
  }
  const auto of_all =
      guard.check(on_transactional_id(Operation::kWrite, message.v3_and_below_transactional_id));
  bool refused = of_all.has_value();
  AddPartitionsToTxnResponse response;
  for (const auto& topic : message.v3_and_below_topics) {
    const auto denial = of_all ? of_all : guard.check(on_topic(Operation::kWrite, topic.name));
    refused = refused || denial.has_value();
    const TopicRecord* record = resolve_topic(guard.broker, topic.name, {}, false);
    auto& out = response.results_by_topic_v3_and_below.emplace_back();
    out.name = topic.name;
    for (const int32_t partition : topic.partitions) {
      const ErrorCode code = denial                          ? denial->code
                             : is_internal_topic(topic.name) ? ErrorCode::kTopicAuthorizationFailed
                             : has_partition(record, partition)
                                 ? ErrorCode::kOperationNotAttempted
                                 : ErrorCode::kUnknownTopicOrPartition;
      out.results_by_partition.push_back({partition, code, {}});
    }
  }
  if (!refused) return {};
  return response;
}

Ruling<protocol::AddOffsetsToTxnResponse> writes_transaction(
    Guard& guard, protocol::AddOffsetsToTxnRequest& message) {
  auto denial = guard.check(on_transactional_id(Operation::kWrite, message.transactional_id));
  if (!denial) denial = guard.check(on_group_id(Operation::kRead, message.group_id));
  if (!denial) return {};
  return guard.filled<protocol::AddOffsetsToTxnResponse>(*denial);
}

Ruling<protocol::EndTxnResponse> writes_transaction(Guard& guard,
                                                    protocol::EndTxnRequest& message) {
  const auto denial = guard.check(on_transactional_id(Operation::kWrite, message.transactional_id));
  if (!denial) return {};
  return guard.filled<protocol::EndTxnResponse>(*denial);
}

Ruling<protocol::WriteTxnMarkersResponse> alters_cluster(
    Guard& guard, protocol::WriteTxnMarkersRequest& message) {
  using Response = protocol::WriteTxnMarkersResponse;
  std::optional<Denial> denial;
  if (!guard.access.has(on_cluster(Operation::kClusterAction)))
    denial = guard.check(on_cluster(Operation::kAlter));
  if (!denial) {
    for (const auto& marker : message.markers)
      guard.audit(fmt::format("end the transaction of producer {}", marker.producer_id.value));
    return {};
  }
  Response response;
  for (const auto& marker : message.markers) {
    Response::Marker& out = response.markers.emplace_back();
    out.producer_id = marker.producer_id;
    for (const auto& topic : marker.topics)
      out.topics.push_back(refused_topic<Response::Topic>(guard, topic, *denial));
  }
  return response;
}

Ruling<DescribeTransactionsResponse> describes_transactions(
    Guard& guard, protocol::DescribeTransactionsRequest& message) {
  using State = DescribeTransactionsResponse::State;
  const auto refusal = [&](const std::string& id) -> std::optional<State> {
    const auto denial = guard.check(on_transactional_id(Operation::kDescribe, id));
    if (!denial) return std::nullopt;
    State out = guard.filled<State>(*denial);
    out.transactional_id = id;
    return out;
  };
  return with_filter(refuse_items(message.transactional_ids,
                                  &DescribeTransactionsResponse::transaction_states, refusal),
                     [access = guard.access](Pace& pace, DescribeTransactionsResponse& response) {
                       for (State& state : response.transaction_states)
                         std::erase_if(state.topics, [&](const auto& topic) {
                           pace.step();
                           return !access.shows(on_topic(Operation::kDescribe, topic.topic));
                         });
                     });
}

Ruling<protocol::ListTransactionsResponse> filters_list(
    Guard& guard, protocol::ListTransactionsRequest& message) {
  // With these filters, a client could find out the hidden ids and their producers and ages.
  const bool reports_hidden = message.unknown_tags.contains(protocol::kHiddenTransactionsTag) &&
                              !message.transactional_id_pattern &&
                              message.producer_id_filters.empty() && message.duration_filter < 0;
  return Ruling<protocol::ListTransactionsResponse>::editing(
      [access = guard.access, reports_hidden](Pace& pace,
                                              protocol::ListTransactionsResponse& response) {
        const size_t hidden = std::erase_if(response.transaction_states, [&](const auto& state) {
          pace.step();
          return !access.shows(on_transactional_id(Operation::kDescribe, state.transactional_id));
        });
        if (hidden > 0 && reports_hidden)
          response.unknown_tags.add(protocol::kHiddenTransactionsTag, "");
      });
}

}  // namespace taffrail::handlers
