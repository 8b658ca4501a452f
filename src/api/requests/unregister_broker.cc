#include "protocol/messages/unregister_broker.h"

#include "api/quorum.h"

namespace taffrail::handlers {

Outcome<protocol::UnregisterBrokerResponse> unregister_broker(
    const Request& request, protocol::UnregisterBrokerRequest message) {
  return Outcome<protocol::UnregisterBrokerResponse>::later([&broker = request.broker,
                                                             id = message.broker_id](Task& task) {
    protocol::UnregisterBrokerResponse response;
    const UnregisterBrokerCommand command{id, false};
    const ItemReply item =
        items_of(broker.controller().submit(task, command, broker.runtime().now() + kQuorumTimeout),
                 1)
            .front();
    response.error_code = item.error;
    response.error_message = message_of(item);
    return response;
  });
}

}  // namespace taffrail::handlers
