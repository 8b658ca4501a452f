// Gives the queues of a shard's partitions what they need from their node: the configs of share
// groups, the shard's budget, and the way to coordinators and dead-letter topics.
#pragma once

#include <map>
#include <string>

#include "node/exchange/queue_exchange.h"
#include "partition/queues/queue_host.h"

namespace taffrail {

class ShardQueues final : public QueueHost {
 public:
  /// All references outlive it. `broker` is not used before the shard has joined its cluster.
  ShardQueues(BrokerContext& broker, const NodeConfig& config, PeerChannel& peers,
              QueueExchange::ToShard to_shard);

  QueueExchange& exchange() { return exchange_; }
  /// The image has changed. If the configs of a group have, all partitions are told.
  void on_applied();

  queue::Config config_of(std::string_view group) override;
  /// It begins to create a missing topic if the brokers' configs ask for that.
  Result<ByteCount> dead_letter_bytes_max(std::string_view topic) override;
  Result<> write_dead_letters(Task& task, DeadLetters letters) override;
  Result<> take_census(Task& task, PartitionKey partition, std::vector<uint64_t> groups) override;
  Result<> report_use(Task& task, PartitionKey partition, std::string group,
                      int64_t mirror_since) override;

 private:
  /// The result is valid until the next wait. Errors: kUnavailable, with the reason.
  Result<const TopicRecord*> find_dead_letter_topic(std::string_view name);
  void create_dead_letter_topic(const std::string& name);

  BrokerContext& broker_;
  QueueExchange exchange_;
  /// The dead-letter topic whose creation was last refused, and the reason.
  std::pair<std::string, std::string> refused_;
  decltype(ClusterSettings::groups) seen_configs_;  ///< As of the last on_applied().
};

}  // namespace taffrail
