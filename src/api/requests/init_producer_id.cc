#include "protocol/messages/init_producer_id.h"

#include "api/common.h"
#include "api/producer_ids.h"
#include "api/routing/transactions.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

Outcome<protocol::InitProducerIdResponse> init_producer_id(
    const Request& request, protocol::InitProducerIdRequest message) {
  protocol::InitProducerIdResponse response;
  const bool half_named = (message.producer_id.value < 0) != (message.producer_epoch.value < 0);
  if (half_named || message.transactional_id == "") {
    response.error_code = ErrorCode::kInvalidRequest;
    return response;
  }
  if (message.transactional_id) {
    const txn::InitRequest init{
        .has = message.producer_id.value < 0
                   ? txn::Identity{}
                   : txn::Identity{message.producer_id, message.producer_epoch},
        .timeout_ms = message.transaction_timeout_ms,
        .least_producer =
            ProducerId(request.broker.controller().image().rewound().first_producer_id)};
    if (init.timeout_ms <= 0 ||
        init.timeout_ms > request.broker.config().transactions.timeout_max.ms()) {
      response.error_code = ErrorCode::kInvalidTransactionTimeout;
      return response;
    }
    return when_decided<protocol::InitProducerIdResponse>(
        ask_transactions(request.broker, *message.transactional_id, &txn::Service::init_producer,
                         init),
        request.version >= 4);
  }
  return Outcome<protocol::InitProducerIdResponse>::later([&broker = request.broker](Task& task) {
    protocol::InitProducerIdResponse out;
    const Result<ProducerId> id = broker.producer_ids().next(task, broker.runtime().now() + 10_s);
    if (!id) {
      out.error_code = id.error().code == Errc::kTimedOut ? ErrorCode::kRequestTimedOut
                                                          : ErrorCode::kCoordinatorLoadInProgress;
      return out;
    }
    out.producer_id = *id;
    out.producer_epoch = ProducerEpoch(0);
    return out;
  });
}

}  // namespace taffrail::handlers
