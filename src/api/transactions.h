// Requests about transactions: where the coordinator of a transactional id is, and how a handler on
// any shard asks it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "api/common.h"
#include "runtime/remote.h"
#include "txn/service.h"

namespace taffrail::handlers {

/// Whether every broker knows transactions.
bool serves_transactions(BrokerContext& broker);
/// The id's partition of __transaction_state; nothing while the cluster has no coordinators.
std::optional<PartitionKey> transaction_partition(BrokerContext& broker, std::string_view id);

/// Runs `ask(BrokerContext&, reply)` on a shard of this broker. It calls `reply(R)` there, at once
/// or later.
template <class R, class Ask>
Question<R> ask_shard(BrokerContext& broker, ShardId shard, Ask ask) {
  Question<R> question(broker.runtime());
  auto run = [ask = std::move(ask), answer = question.answer()](BrokerContext& there) {
    ask(there,
        [answer, &runtime = there.runtime()](R value) { answer.give(runtime, std::move(value)); });
  };
  if (shard == broker.runtime().shard())
    run(broker);
  else
    broker.post(shard, std::move(run));
  return question;
}

/// Runs `ask` on the shard of the id's coordinator. It answers by itself with INVALID_REQUEST for
/// an id that cannot be one, and with NOT_COORDINATOR if this broker has no replica for the id.
Question<txn::Answer> ask_coordinator(
    BrokerContext& broker, const std::string& id,
    std::function<void(txn::Service&, const std::string& id, txn::Reply)> ask);

/// Older clients know a fenced producer only as INVALID_PRODUCER_EPOCH (KIP-588).
protocol::ErrorCode error_for_client(const txn::Answer& answer, bool knows_fenced);

/// Makes a response of the coordinator's answer.
template <class Response>
Outcome<Response> when_decided(Question<txn::Answer> question, bool knows_fenced) {
  return Outcome<Response>::later([question = std::move(question),
                                   knows_fenced](Task& task) mutable -> std::optional<Response> {
    const Result<txn::Answer> answer = question.wait(task);
    if (!answer) return std::nullopt;
    Response response;
    response.error_code = error_for_client(*answer, knows_fenced);
    if constexpr (requires { response.producer_id; }) {
      response.producer_id = answer->producer.producer;
      response.producer_epoch = answer->producer.epoch;
    }
    return response;
  });
}

}  // namespace taffrail::handlers
