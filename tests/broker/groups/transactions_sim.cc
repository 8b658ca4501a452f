// Goal: a transaction counts as a whole or not at all, in both versions of the protocol and through
// failovers. Method: three brokers of two shards, and a producer's requests sent one by one.
#include "broker/support/transaction_world.h"
#include "controller/controller.h"

namespace taffrail::test {
namespace {

using namespace protocol;
using enum ErrorCode;

constexpr int64_t kUnstable = -static_cast<int64_t>(kUnstableOffsetCommit);

struct Transactions : testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Version, Transactions, testing::Values(1, 2),
                         testing::PrintToStringParamName());

/// Creates the topic "lone" with one replica.
void create_lone_topic(TransactionCluster& w, uint32_t broker) {
  CreateTopicsRequest request;
  auto& topic = request.topics.emplace_back();
  topic.name = "lone";
  topic.num_partitions = topic.replication_factor = -1;
  topic.assignments.push_back({0, {BrokerId(static_cast<int32_t>(broker) + 1)}, {}});
  EXPECT_EQ(w.ask(broker, request, 7).topics.at(0).error_code, kNone);
  w.world.run_for(1_s);
}

TEST_P(Transactions, RecordsAndOffsetsCountTogetherOrNotAtAll) {
  TransactionCluster w(GetParam());
  for (int32_t p = 0; p < 3; ++p) ASSERT_EQ(w.send(p, "a"), kNone);
  ASSERT_EQ(w.stage(10), kNone);
  EXPECT_EQ(w.read(0), "");
  EXPECT_EQ(w.offset(), kUnstable);
  EXPECT_EQ(w.offset(/*require_stable=*/false), -1);
  EXPECT_EQ(w.describe().transaction_state, "Ongoing");
  EXPECT_EQ(w.describe().topics.size(), 2u);
  ASSERT_EQ(w.commit(), kNone);

  for (int32_t p = 0; p < 3; ++p) ASSERT_EQ(w.send(p, "b"), kNone);
  ASSERT_EQ(w.stage(20), kNone);
  ASSERT_EQ(w.abort(), kNone);
  ASSERT_EQ(w.send(1, "c"), kNone);
  ASSERT_EQ(w.commit(), kNone);

  EXPECT_EQ(w.read(0) + "," + w.read(1) + "," + w.read(2), "a,ac,a");
  EXPECT_EQ(w.offset(), 10);
  EXPECT_EQ(w.describe().transaction_state, "CompleteCommit");
}

TEST_P(Transactions, ASuccessorAbortsAndFencesTheOldProducer) {
  TransactionCluster w(GetParam());
  ASSERT_EQ(w.send(0, "old"), kNone);
  const txn::Identity old = w.producer;
  ASSERT_EQ(w.init(), kNone);
  ASSERT_EQ(w.send(0, "new"), kNone);
  const txn::Identity successor = std::exchange(w.producer, old);
  EXPECT_EQ(w.produce(0, "late"), kInvalidProducerEpoch);
  EXPECT_EQ(w.produce(1, "late"), kInvalidProducerEpoch);
  EXPECT_EQ(w.stage(1), w.version == 2 ? kInvalidProducerEpoch : kProducerFenced);
  EXPECT_EQ(w.abort(), kProducerFenced);
  w.producer = successor;
  ASSERT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.read(0) + w.read(1), "new");
}

TEST_P(Transactions, OneThatIsNeverEndedIsAbortedAtItsTimeout) {
  TransactionCluster w(GetParam());
  ASSERT_EQ(w.init(2000), kNone);
  ASSERT_EQ(w.send(0, "a"), kNone);
  w.world.run_for(1800_ms);
  ASSERT_EQ(w.stage(1), kNone);
  w.world.run_for(200_ms);
  EXPECT_EQ(w.describe().transaction_state, "CompleteAbort");
  EXPECT_EQ(w.offset(), -1);
  const protocol::EndTxnRequest late{w.id, w.producer.producer, w.producer.epoch, true};
  EXPECT_EQ(w.ask(w.coordinator(), late, 1).error_code, kInvalidProducerEpoch);
  EXPECT_EQ(w.ask(w.coordinator(), late, 4).error_code, kProducerFenced);
  EXPECT_EQ(w.ask(w.coordinator(), late, 5).error_code, kInvalidTxnState);
  EXPECT_EQ(w.commit(), w.version == 2 ? kInvalidTxnState : kProducerFenced);
  ASSERT_EQ(w.version == 2 ? w.abort() : w.init(), kNone);
  ASSERT_EQ(w.send(0, "b"), kNone);
  ASSERT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.read(0), "b");
}

TEST_P(Transactions, AFailoverDoesNotProlongTheTimeout) {
  TransactionCluster w(GetParam());
  ASSERT_EQ(w.init(10'000), kNone);
  ASSERT_EQ(w.send(0, "a"), kNone);
  w.world.run_for(6_s);
  w.world.kill(w.cluster.broker(w.coordinator()));
  w.world.run_for(3800_ms);
  EXPECT_EQ(w.describe().transaction_state, "Ongoing");
  w.world.run_for(300_ms);
  EXPECT_EQ(w.describe().transaction_state, "CompleteAbort");
}

TEST_P(Transactions, AnOpenOneSurvivesAPowerCutOfAllBrokers) {
  NodeConfig config = transaction_config();
  config.snapshot_entries = 1;
  TransactionCluster w(GetParam(), config);
  ASSERT_EQ(w.send(0, "a"), kNone);
  ASSERT_EQ(w.stage(7), kNone);
  w.world.run_for(2_s);
  w.world.power_cut_all();
  for (const sim::NodeId machine : w.cluster.machines()) w.world.restart(machine);
  ASSERT_EQ(w.cluster.await_settled(30_s), std::nullopt);
  EXPECT_EQ(w.read(0), "");
  EXPECT_EQ(w.offset(), kUnstable);
  ASSERT_EQ(w.send(0, "b"), kNone);
  ASSERT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.read(0), "ab");
  EXPECT_EQ(w.offset(), 7);
}

TEST_P(Transactions, APartitionThatIsDownGetsItsMarkerFromTheNextCoordinator) {
  TransactionCluster w(GetParam());
  const uint32_t lone = (w.coordinator() + 1) % 3;
  create_lone_topic(w, lone);
  ASSERT_EQ(w.send(0, "a"), kNone);
  ASSERT_EQ(w.send(0, "a", "lone"), kNone);
  w.world.kill(w.cluster.broker(lone));
  w.world.run_for(2_s);
  ASSERT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.read(0), "a");
  EXPECT_EQ(w.send(1, "b"), kConcurrentTransactions);
  const auto stuck = w.describe();
  EXPECT_EQ(stuck.transaction_state, "PrepareCommit");
  ASSERT_EQ(stuck.topics.size(), 1u);
  EXPECT_EQ(stuck.topics[0].topic, "lone");

  w.world.kill(w.cluster.broker(w.coordinator()));
  w.world.restart(w.cluster.broker(lone));
  w.world.run_for(5_s);
  EXPECT_EQ(w.describe().transaction_state, "CompleteCommit");
  EXPECT_EQ(w.replica(lone, "lone")->view().last_stable, Offset(2));
}

TEST_P(Transactions, ADeletedTopicNeedsNoMarker) {
  TransactionCluster w(GetParam());
  create_lone_topic(w, 0);
  ASSERT_EQ(w.send(0, "a"), kNone);
  ASSERT_EQ(w.send(0, "a", "lone"), kNone);
  DeleteTopicsRequest remove;
  remove.topic_names = {"lone"};
  remove.timeout_ms = 5000;
  ASSERT_EQ(w.ask(0, remove, 5).responses.at(0).error_code, kNone);
  w.world.run_for(1_s);
  ASSERT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.describe().transaction_state, "CompleteCommit");
  EXPECT_EQ(w.read(0), "a");
}

TEST_P(Transactions, AProducerWhoseEpochsRunOutGetsAnotherId) {
  NodeConfig config = transaction_config();
  config.transactions.first_epoch = INT16_MAX - 2;
  TransactionCluster w(GetParam(), config);
  const ProducerId first = w.producer.producer;
  for (const char* value : {"a", "b", "c", "d"}) {
    ASSERT_EQ(w.send(0, value), kNone);
    const txn::Identity before = w.producer;
    ASSERT_EQ(w.commit(), kNone);
    const txn::Identity after = std::exchange(w.producer, before);
    ASSERT_EQ(w.commit(), kNone) << "a retry gets the same answer";
    EXPECT_EQ(w.producer, after);
    if (w.version == 1) {
      ASSERT_EQ(w.init(), kNone);
    }
  }
  EXPECT_NE(w.producer.producer, first);
  EXPECT_EQ(w.read(0), "abcd");
}

// With version 1 the commit of the next transaction looks like a retry of the last one.
TEST(TransactionCoordinator, OneThatIsCutOffConfirmsNoCommit) {
  TransactionCluster w(1);
  ASSERT_EQ(w.send(0, "a"), kNone);
  ASSERT_EQ(w.commit(), kNone);
  w.world.run_for(1_s);
  const uint32_t old = w.coordinator();
  w.cut_off(old);
  EXPECT_EQ(w.end(true, old), kNotCoordinator);
}

// The coordinator's broker does not hear group 0's leader, so its image stays behind.
TEST(TransactionCoordinator, AnUnknownTopicIsNotYetADeletedOne) {
  TransactionCluster w;
  const auto controller = [&w] {
    return static_cast<uint32_t>(w.cluster.node(0)->controller()->leader().value - 1);
  };
  for (int tries = 0; controller() == w.coordinator() && tries < 20; ++tries) {
    w.world.restart(w.cluster.broker(w.coordinator()));
    w.world.run_for(5_s);
  }
  const uint32_t behind = w.coordinator();
  const uint32_t ahead = controller();
  ASSERT_NE(behind, ahead);
  const uint32_t third = 3 - behind - ahead;
  w.world.block(w.cluster.broker(ahead), w.cluster.broker(behind));
  create_lone_topic(w, third);
  ASSERT_EQ(w.send(0, "a", "lone"), kNone);
  ASSERT_EQ(w.cluster.node(behind)->controller()->image().find_topic("lone"), nullptr);
  ASSERT_EQ(w.commit(), kNone);
  // The marker is on its way at most, and the power cut takes it.
  w.world.power_cut(w.cluster.broker(third));
  w.world.heal();
  w.world.run_for(5_s);
  EXPECT_EQ(w.describe().transaction_state, "PrepareCommit");
  w.world.restart(w.cluster.broker(third));
  w.world.run_for(10_s);
  EXPECT_EQ(w.replica(third, "lone")->view().last_stable, Offset(2));
}

// The partition is on the coordinator's own broker, and needs no other one to commit.
TEST(TransactionCoordinator, NothingLeavesBeforeItIsCommitted) {
  TransactionCluster w;
  w.create_topic("single", 3, 1);
  for (const bool at_the_end : {false, true}) {
    const uint32_t broker = w.coordinator();
    int32_t partition = 0;
    while (w.leader_of("single", partition) != broker) ++partition;
    if (at_the_end) {
      ASSERT_EQ(w.send(partition, "a", "single"), kNone);
    }
    const Offset before = w.replica(broker, "single", partition)->view().log_end;
    w.cut_off(broker);
    EXPECT_NE(at_the_end ? w.commit() : w.send(partition, "a", "single"), kNone);
    EXPECT_EQ(w.replica(broker, "single", partition)->view().log_end, before) << at_the_end;
    w.world.heal();
    w.world.run_for(10_s);
  }
}

}  // namespace
}  // namespace taffrail::test
