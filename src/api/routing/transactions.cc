#include "api/routing/transactions.h"

#include "api/routing/on_groups.h"
#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "controller/coordinator_partitions.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

bool serves_transactions(BrokerContext& broker) {
  return feature_level(broker.controller().image(), kFormatVersion) >= 1;
}

std::optional<PartitionKey> transaction_partition(BrokerContext& broker, std::string_view id) {
  const TopicRecord* topic = broker.controller().image().find_topic(kTransactionsTopic);
  if (topic == nullptr || !serves_transactions(broker)) return std::nullopt;
  // Kafka hashes transactional ids as it hashes the names of groups.
  return PartitionKey{topic->id, group_partition(id, coordinator_partitions(*topic))};
}

ErrorCode error_for_client(const txn::Answer& answer, bool knows_fenced) {
  const bool too_new = answer.error == ErrorCode::kProducerFenced && !knows_fenced;
  return too_new ? ErrorCode::kInvalidProducerEpoch : answer.error;
}

}  // namespace taffrail::handlers
