// AddPartitionsToTxn adds all the partitions to a transaction of version 1, or none of them.
#include "protocol/messages/add_partitions_to_txn.h"

#include "api/routing/pace.h"
#include "api/routing/transactions.h"
#include "base/internal_topics.h"

namespace taffrail::handlers {

using protocol::AddPartitionsToTxnRequest;
using protocol::AddPartitionsToTxnResponse;
using protocol::ErrorCode;

namespace {

struct Adding {
  AddPartitionsToTxnResponse::Transaction result;
  Asked<txn::Answer> asked;  ///< Null if a partition was refused here.
  bool verify_only = false;
};

Adding begin_adding(BrokerContext& broker, const AddPartitionsToTxnRequest::Transaction& asked,
                    std::optional<Instant> connected_at = {}) {
  Adding adding{{asked.transactional_id, {}, {}}, {}, asked.verify_only};
  txn::AddRequest add{.producer = {asked.producer_id, asked.producer_epoch},
                      .version = 1,
                      .partitions = {},
                      .verify_only = asked.verify_only,
                      .connected_at = connected_at};
  bool refused = false;
  for (const auto& topic : asked.topics) {
    const TopicRecord* record = resolve_topic(broker, topic.name, {}, false);
    auto& topic_out = adding.result.topic_results.emplace_back();
    topic_out.name = topic.name;
    for (const int32_t partition : topic.partitions) {
      ErrorCode code = ErrorCode::kOperationNotAttempted;
      if (is_internal_topic(topic.name))
        code = ErrorCode::kTopicAuthorizationFailed;
      else if (!has_partition(record, partition))
        code = ErrorCode::kUnknownTopicOrPartition;
      else
        add.partitions[{record->id, partition}] = topic.name;
      refused = refused || code != ErrorCode::kOperationNotAttempted;
      topic_out.results_by_partition.push_back({partition, code, {}});
    }
  }
  if (refused) return adding;
  adding.asked = ask_transactions(broker, asked.transactional_id, &txn::Service::add_partitions,
                                  std::move(add));
  return adding;
}

Result<> finish_adding(Task& task, Adding& adding, int16_t version) {
  if (adding.asked == nullptr) return {};
  const txn::Answer answer = TRY(adding.asked->take(task));
  ErrorCode code = error_for_client(answer, version >= 2);
  if (adding.verify_only && code == ErrorCode::kInvalidTxnState)
    code = ErrorCode::kTransactionAbortable;
  for (auto& topic : adding.result.topic_results)
    for (auto& partition : topic.results_by_partition) partition.partition_error_code = code;
  return {};
}

}  // namespace

Outcome<AddPartitionsToTxnResponse> add_partitions_to_txn(const Request& request,
                                                          AddPartitionsToTxnRequest message) {
  if (request.version < 4)
    message.transactions.push_back(
        {.transactional_id = std::move(message.v3_and_below_transactional_id),
         .producer_id = message.v3_and_below_producer_id,
         .producer_epoch = message.v3_and_below_producer_epoch,
         .topics = std::move(message.v3_and_below_topics)});
  if (message.transactions.empty()) return AddPartitionsToTxnResponse{};
  // The first transaction keeps its place among the connection's requests. Clients name no other,
  // and further ones take their turns, so that a long list costs little memory.
  Adding first =
      begin_adding(request.broker, message.transactions.front(), request.connection.accepted_at);
  return Outcome<AddPartitionsToTxnResponse>::later(
      [first = std::move(first), all = std::move(message.transactions), &broker = request.broker,
       version = request.version](Task& task) mutable -> std::optional<AddPartitionsToTxnResponse> {
        AddPartitionsToTxnResponse response;
        for (size_t i = 0; i < all.size(); ++i) {
          if (i > 0) give_way(task);
          Adding adding = i == 0 ? std::move(first) : begin_adding(broker, all[i]);
          if (!finish_adding(task, adding, version)) return std::nullopt;
          if (version < 4)
            response.results_by_topic_v3_and_below = std::move(adding.result.topic_results);
          else
            response.results_by_transaction.push_back(std::move(adding.result));
        }
        return response;
      });
}

}  // namespace taffrail::handlers
