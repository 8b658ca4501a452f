// Three simulated brokers with one, two and three shards, and a client that sends batches exactly
// as a test has built them, without retries.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/admin/admin.h"
#include "protocol/messages/produce.h"
#include "record/builder.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {

Slice batch_of(const std::vector<client::Record>& records, BatchOptions options = {});

class ProduceWorld {
 public:
  using Response = protocol::ProduceResponse::Partition;
  using Responses = std::vector<Response>;

  /// Tests may change `options`, and then call start().
  explicit ProduceWorld(uint64_t seed = 1);
  void start();

  /// Runs `body` in a fiber of the client, and then lets every broker apply what it changed.
  void with_client(const std::function<void(Task&, client::Cluster&)>& body);
  /// These return the error's text, or an empty string.
  std::string create(const client::NewTopic& topic);
  std::string set(const std::string& topic, const std::string& key,
                  const std::optional<std::string>& value);

  /// Brokers are counted from 0. It waits for a leader that serves.
  uint32_t leader_of(const client::TopicPartition& partition);
  /// Blocks the traffic between this broker and the others. Clients still reach it.
  void cut_off(uint32_t broker);

  /// Sends the batches on one connection, without waiting in between, with acks=all. A batch
  /// without a response gets NETWORK_EXCEPTION.
  Responses send(Task& task, uint32_t broker, const client::TopicPartition& to,
                 const std::vector<Slice>& batches, Duration timeout = 20_s);
  /// send() to the leader, from outside a fiber.
  Responses produce_all(const client::TopicPartition& to, const std::vector<Slice>& batches,
                        Duration timeout = 20_s);
  Response produce(const client::TopicPartition& to, Slice batch) {
    return produce_all(to, {std::move(batch)}).at(0);
  }
  /// The end of the partition as this broker reports it; nothing after an error.
  std::optional<Offset> end_at(Task& task, uint32_t broker, const client::TopicPartition& of);
  /// The values of all records, by offset.
  std::map<int64_t, std::string> values(const client::TopicPartition& of);

  void run(const std::function<void(Task&)>& body);
  /// How often the step with this name was taken.
  uint64_t noted(std::string_view name) const;

  sim::World world;
  sim::ClusterOptions options;
  std::optional<sim::SimCluster> cluster;
  std::string warnings;

 private:
  Result<std::shared_ptr<client::KafkaConnection>> dial(Task& task, uint32_t broker);
  Runtime& runtime() { return world.runtime(cluster->client(0)); }
};

}  // namespace taffrail::test
