// EndTxn is answered once the outcome is committed. The markers follow while the client goes on.
#include "protocol/messages/end_txn.h"

#include "api/common.h"
#include "api/routing/transactions.h"

namespace taffrail::handlers {

using protocol::EndTxnResponse;

Outcome<EndTxnResponse> end_txn(const Request& request, protocol::EndTxnRequest message) {
  static constexpr const char* kWhyClosed =
      "its EndTxn may be a delayed request of an earlier transaction; a live producer repeats it";
  const txn::EndRequest end{.producer = {message.producer_id, message.producer_epoch},
                            .commit = message.committed,
                            .version = request.version >= 5 ? uint8_t{2} : uint8_t{1},
                            .connected_at = request.connection.accepted_at};
  Outcome<EndTxnResponse> outcome =
      when_decided<EndTxnResponse>(ask_transactions(request.broker, message.transactional_id,
                                                    &txn::Service::end_transaction, end),
                                   request.version >= 2);
  if (outcome.now)
    return outcome.now->error_code == txn::kAbandoned ? Outcome<EndTxnResponse>::close(kWhyClosed)
                                                      : std::move(outcome);
  return Outcome<EndTxnResponse>::later(
      [&connection = request.connection, decided = std::move(outcome.finish)](Task& task) mutable {
        std::optional<EndTxnResponse> response = decided(task);
        if (!response || response->error_code != txn::kAbandoned) return response;
        connection.close_because = kWhyClosed;
        return std::optional<EndTxnResponse>();
      });
}

}  // namespace taffrail::handlers
