// An extension of ListTransactions: whether the broker has left out transactions that the client
// may not describe. A request asks for it by a tagged field, so that other clients get Kafka's
// response. The response has the same field if something was left out.
#pragma once

#include <cstdint>

namespace taffrail::protocol {

inline constexpr uint32_t kHiddenTransactionsTag = 10010;

}  // namespace taffrail::protocol
