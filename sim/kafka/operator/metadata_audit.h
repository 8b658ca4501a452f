// Judges administrative requests by the committed states of the metadata. A response has to fit a
// state between its request and itself, a success changes exactly what its model says, and each
// change of what only the operator uses needs a request of its own.
#pragma once

#include <deque>

#include "base/violation.h"
#include "sim/kafka/operator/order.h"

namespace taffrail::sim {

/// The metadata after each committed entry, with the time at which a broker first had it.
using MetadataStates = std::map<LogIndex, std::pair<ClusterImage, Instant>>;

struct SentOrder {
  Order order;
  uint32_t broker = 0;
  LogIndex first;                                ///< No earlier state may decide it.
  LogIndex last{INT64_MAX};                      ///< It cannot act after this entry.
  std::optional<protocol::ErrorCode> code = {};  ///< Nothing if its outcome is unknown.
  Instant answered = {};
};

std::optional<Violation> audit_orders(const MetadataStates& states,
                                      const std::deque<SentOrder>& orders,
                                      bool others_delete_rules = false);

}  // namespace taffrail::sim
