// Goal: a transaction takes three commits one after another until its client knows the outcome, and
// four until the next one has, whatever the number of partitions. Method: a sync takes 20 ms and
// everything else next to nothing, so the time that passes counts the commits.
#include "broker/support/transaction_world.h"

namespace taffrail::test {
namespace {

using namespace protocol;

constexpr Duration kOneCommit = 20_ms;

/// Writes to every partition of the topic "wide" with one request for each broker, and commits.
void transact(TransactionCluster& w, std::vector<Wire>& wires, int32_t partitions) {
  std::map<uint32_t, ProduceRequest> requests;
  for (int32_t p = 0; p < partitions; ++p) {
    ProduceRequest one = produce_request("wide", p, w.batch("v", 0));
    one.transactional_id = w.id;
    const auto [all, first] = requests.try_emplace(w.leader_of("wide", p), one);
    if (!first)
      all->second.topic_data[0].partition_data.push_back(one.topic_data[0].partition_data[0]);
  }
  for (const auto& [broker, request] : requests)
    wires[broker].send(wires[broker].frame_of(request, 12));
  for (const auto& [broker, request] : requests) {
    const auto answer = wires[broker].read<ProduceResponse>(wires[broker].receive().value(), 12);
    for (const auto& partition : answer.value().responses.at(0).partition_responses)
      ASSERT_EQ(partition.error_code, ErrorCode::kNone);
  }
  const EndTxnRequest end{w.id, w.producer.producer, w.producer.epoch, true};
  const auto ended = wires[w.coordinator()].ask(end, 5);
  ASSERT_EQ(ended.error_code, ErrorCode::kNone);
  w.producer.epoch = ended.producer_epoch;
}

TEST(CostsOfTransactions, ThreeCommitsUntilTheClientKnowsAndFourToTheNext) {
  for (const int32_t partitions : {1, 3, 24}) {
    sim::Knobs knobs;
    knobs.net.latency = {200_us, {}};
    knobs.disk.sync = {kOneCommit, {}};
    NodeConfig config = transaction_config();
    config.shards = 1;
    config.storage = {};
    TransactionCluster w(2, config, knobs);
    w.create_topic("wide", partitions, 3);
    w.world.run_for(5_s);
    w.run([&](Wire& first) {
      std::vector<Wire> wires;
      for (uint32_t broker = 0; broker < 3; ++broker) wires.push_back(w.connect(first, broker));
      for (const int64_t commits : {3, 4, 4}) {
        const Instant began = w.world.now();
        transact(w, wires, partitions);
        EXPECT_EQ((w.world.now() - began).ns / kOneCommit.ns, commits) << partitions;
      }
    });
  }
}

}  // namespace
}  // namespace taffrail::test
