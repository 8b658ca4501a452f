#include "api/internal_topics.h"

#include "api/routing/transactions.h"
#include "controller/balance/required_moves.h"

namespace taffrail {

void ensure_internal_topic(Task& task, BrokerContext& broker, std::string_view name,
                           Instant deadline) {
  if (broker.controller().image().find_topic(name) != nullptr) return;
  const bool offsets = name == kOffsetsTopic;
  if (!offsets && !handlers::serves_transactions(broker)) return;
  // Its leader knows of founders that are still to come: until they are here the topic is not
  // created, rather than with fewer copies.
  const Result<ControllerReply> known =
      broker.controller().submit(task, DescribeQuorumCommand{}, deadline);
  if (!known || !known->quorum) return;
  const NodeConfig& config = broker.config();
  NewTopic topic;
  topic.name = name;
  topic.partition_count =
      offsets ? config.groups.offsets_partitions : config.transactions.partitions;
  const auto possible = [&](int16_t wanted) {
    return replicas_by_default(broker.controller().image(), *known->quorum, wanted);
  };
  topic.replication_factor =
      possible(offsets ? config.groups.offsets_replicas : config.transactions.replicas);
  if (topic.replication_factor < kInternalReplicas &&
      possible(kInternalReplicas) == kInternalReplicas) {
    broker.runtime().log().info(
        offsets ? "group" : "txn",
        "{} gets {} replicas instead of the configured {}, so that it stays "
        "available while a broker is down",
        name, kInternalReplicas, topic.replication_factor);
    topic.replication_factor = kInternalReplicas;
  }
  topic.configs = {{"cleanup.policy", "compact"},
                   {"compression.type", "producer"},
                   {"segment.bytes", std::to_string(offsets ? config.offsets_segment_bytes
                                                            : config.transactions_segment_bytes)}};
  if (!offsets && config.transactions_min_in_sync > 0)
    topic.configs["min.insync.replicas"] = std::to_string(config.transactions_min_in_sync);
  CreateTopicsCommand command;
  command.topics.push_back(std::move(topic));
  const Result<ControllerReply> made = broker.controller().submit(task, command, deadline);
  const bool refused = made && !made->items.empty() &&
                       made->items[0].error != protocol::ErrorCode::kNone &&
                       made->items[0].error != protocol::ErrorCode::kTopicAlreadyExists;
  if (refused)
    broker.runtime().log().warn(offsets ? "group" : "txn", "{} could not be created: {}", name,
                                made->items[0].message);
}

}  // namespace taffrail
