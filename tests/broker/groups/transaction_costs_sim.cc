// Goal: a transaction takes three commits one after another until its client knows the outcome, and
// four until the next one has, whatever the number of partitions. Method: syncs, or the links
// between brokers, take long and all else next to nothing. The time that passes then counts them.
#include "broker/support/transaction_world.h"

namespace taffrail::test {
namespace {

using namespace protocol;

constexpr Duration kSlowStep = 20_ms;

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

/// The slow steps that each of three transactions takes, one right after the other.
std::vector<int64_t> count_slow_steps(int32_t partitions, bool slow_links) {
  constexpr uint32_t kSlower = 200;
  sim::Knobs knobs;
  knobs.net.latency = {kSlowStep / kSlower, {}};
  knobs.disk.sync = {slow_links ? 10_us : kSlowStep, {}};
  NodeConfig config = transaction_config();
  config.storage = {};
  TransactionCluster w(2, config, knobs);
  w.create_topic("wide", partitions, 3);
  for (uint32_t from = 0; from < 3 && slow_links; ++from)
    for (uint32_t to = 0; to < 3; ++to)
      w.world.net().slow(w.cluster.broker(from).value, w.cluster.broker(to).value, kSlower);
  w.world.run_for(5_s);
  std::vector<int64_t> steps;
  w.run([&](Wire& first) {
    std::vector<Wire> wires;
    for (uint32_t broker = 0; broker < 3; ++broker) wires.push_back(w.connect(first, broker));
    while (steps.size() < 3) {
      const Instant began = w.world.now();
      transact(w, wires, partitions);
      steps.push_back((w.world.now() - began).ns / kSlowStep.ns);
    }
  });
  return steps;
}

// With several leaders a commit may also wait for a sync that another one has just begun.
TEST(CostsOfTransactions, ThreeSyncsUntilTheClientKnowsAndFourToTheNext) {
  EXPECT_EQ(count_slow_steps(1, false), (std::vector<int64_t>{3, 4, 4}));
}

// A commit crosses a link twice. The first transaction adds join and joined. Each later one adds
// mark, marked and joined, because its join travels while the markers are written.
TEST(CostsOfTransactions, TheNumberOfPartitionsAddsNoCommit) {
  for (const int32_t partitions : {3, 24})
    EXPECT_EQ(count_slow_steps(partitions, true),
              (std::vector<int64_t>{3 * 2 + 2, 4 * 2 + 3, 4 * 2 + 3}));
}

}  // namespace
}  // namespace taffrail::test
