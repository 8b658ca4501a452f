#include "api/transactions.h"

#include "api/on_groups.h"
#include "base/internal_topics.h"
#include "controller/coordinator_partitions.h"
#include "controller/features.h"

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

Question<txn::Answer> ask_coordinator(
    BrokerContext& broker, const std::string& id,
    std::function<void(txn::Service&, const std::string& id, txn::Reply)> ask) {
  const auto key = transaction_partition(broker, id);
  const ShardId shard = key ? shard_of(*key, broker.runtime().shape()) : broker.runtime().shard();
  return ask_shard<txn::Answer>(
      broker, shard, [id, key, ask = std::move(ask)](BrokerContext& there, txn::Reply reply) {
        // The key of a record has 16 bits for the length.
        if (id.empty() || id.size() > INT16_MAX) return reply({ErrorCode::kInvalidRequest});
        txn::Service* coordinator = key ? there.find_transactions(*key) : nullptr;
        if (coordinator == nullptr) return reply({ErrorCode::kNotCoordinator});
        ask(*coordinator, id, std::move(reply));
      });
}

ErrorCode error_for_client(const txn::Answer& answer, bool knows_fenced) {
  const bool too_new = answer.error == ErrorCode::kProducerFenced && !knows_fenced;
  return too_new ? ErrorCode::kInvalidProducerEpoch : answer.error;
}

}  // namespace taffrail::handlers
