// Brokers with a topic "t" of three partitions, and one transactional producer whose requests a
// test sends one by one. Each request goes to the broker that is responsible at that moment.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/internal_topics.h"
#include "broker/support/broker_world.h"
#include "txn/records.h"

namespace taffrail::test {

/// small_config() with two shards, and one partition in each of the brokers' own topics.
NodeConfig transaction_config();

class TransactionCluster : public BrokerWorld {
 public:
  /// The producer "tx" is initialised. `txn_version` is that of the protocol, 1 or 2. Of two
  /// brokers, the first founds the cluster alone.
  explicit TransactionCluster(int txn_version = 2, const NodeConfig& config = transaction_config(),
                              const sim::Knobs& knobs = {}, uint32_t brokers = 3);

  template <class Request>
  typename Request::Response ask(uint32_t broker, const Request& request, int16_t api_version) {
    typename Request::Response response;
    run([&](Wire& wire) { response = wire.ask(request, api_version); }, broker);
    return response;
  }
  uint32_t coordinator() { return leader_of(std::string(kTransactionsTopic)); }
  uint32_t group_coordinator() { return leader_of(std::string(kOffsetsTopic)); }
  /// Blocks the links between `broker` and the other brokers. Clients still reach it.
  void cut_off(uint32_t broker);

  // The producer's requests.
  protocol::ErrorCode init(int32_t timeout_ms = 60'000);
  protocol::ErrorCode add(int32_t partition, const std::string& topic = "t");
  /// Produce alone.
  protocol::ErrorCode produce(int32_t partition, const std::string& value,
                              const std::string& topic = "t");
  /// With version 1 it adds the partition first.
  protocol::ErrorCode send(int32_t partition, const std::string& value,
                           const std::string& topic = "t");
  /// Stages an offset of t-0 for the group "g".
  protocol::ErrorCode stage(int64_t offset, int32_t generation = -1,
                            const std::string& member = "");
  protocol::ErrorCode commit() { return end(true, coordinator()); }
  protocol::ErrorCode abort() { return end(false, coordinator()); }
  protocol::ErrorCode end(bool committed, uint32_t broker);
  Slice batch(const std::string& value, int32_t sequence) const;

  // What others see, once markers that are under way have arrived.
  /// The values that a read_committed consumer gets, joined.
  std::string read(int32_t partition);
  /// The group's offset of t-0, or the negated error code.
  int64_t offset(bool require_stable = true);
  protocol::DescribeTransactionsResponse::State describe();

  const int version;
  std::string id = "tx";
  txn::Identity producer;

 private:
  std::map<std::tuple<txn::Identity, std::string, int32_t>, int32_t> sequences_;
};

}  // namespace taffrail::test
