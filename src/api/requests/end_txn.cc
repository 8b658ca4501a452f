// EndTxn is answered once the outcome is committed. The markers follow while the client goes on.
#include "protocol/messages/end_txn.h"

#include "api/common.h"
#include "api/routing/transactions.h"

namespace taffrail::handlers {

Outcome<protocol::EndTxnResponse> end_txn(const Request& request, protocol::EndTxnRequest message) {
  const txn::EndRequest end{.producer = {message.producer_id, message.producer_epoch},
                            .commit = message.committed,
                            .version = request.version >= 5 ? uint8_t{2} : uint8_t{1}};
  return when_decided<protocol::EndTxnResponse>(
      ask_transactions(request.broker, message.transactional_id, &txn::Service::end_transaction,
                       end),
      request.version >= 2);
}

}  // namespace taffrail::handlers
