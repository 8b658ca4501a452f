// Goal: bad requests about transactions get Kafka's codes and commit nothing, and the requests of
// operators tell the truth. Method: three brokers, and requests sent one by one.
#include "broker/support/transaction_world.h"
#include "record/control.h"

namespace taffrail::test {
namespace {

using namespace protocol;
using enum ErrorCode;

TEST(TransactionRequests, UnknownProducersAndEpochsFromTheFutureAreRefused) {
  TransactionCluster w;
  const auto expect_refused = [&w](ErrorCode by_coordinator, ErrorCode by_partition) {
    EXPECT_EQ(w.add(0), by_coordinator);
    EXPECT_EQ(w.commit(), by_coordinator);
    EXPECT_EQ(w.produce(0, "a"), by_partition);
    EXPECT_EQ(w.stage(1), by_partition);
  };
  w.id = "nobody";
  expect_refused(kInvalidProducerIdMapping, kInvalidProducerIdMapping);
  w.id = "tx";
  w.producer.epoch = ProducerEpoch(INT16_MAX);
  expect_refused(kProducerFenced, kInvalidProducerEpoch);
  const EndTxnRequest of_old_client{"tx", w.producer.producer, w.producer.epoch, true};
  EXPECT_EQ(w.ask(w.coordinator(), of_old_client, 1).error_code, kInvalidProducerEpoch);
  w.producer = {ProducerId(123'456), ProducerEpoch(0)};
  expect_refused(kInvalidProducerIdMapping, kInvalidProducerIdMapping);
  EXPECT_EQ(w.describe().transaction_state, "Empty");
  EXPECT_EQ(w.replica(w.leader_of("t"), "t")->view().log_end, Offset(0));
}

TEST(TransactionRequests, TimeoutsIdsAndPartitionsAreChecked) {
  TransactionCluster w(1);
  for (const int32_t timeout_ms : {-1, 0, 900'001})
    EXPECT_EQ(w.init(timeout_ms), kInvalidTransactionTimeout);
  EXPECT_EQ(w.init(900'000), kNone);
  EXPECT_EQ(w.commit(), kInvalidTxnState);
  EXPECT_EQ(w.end(true, (w.coordinator() + 1) % 3), kNotCoordinator);
  EXPECT_EQ(w.add(0, std::string(kTransactionsTopic)), kTopicAuthorizationFailed);
  EXPECT_EQ(w.produce(0, "a", std::string(kTransactionsTopic)), kInvalidTopicException);

  AddPartitionsToTxnRequest add;
  add.transactions.push_back({"tx", w.producer.producer, w.producer.epoch, false, {{"t", {0, 3}}}});
  const auto added =
      w.ask(w.coordinator(), add, 5).results_by_transaction.at(0).topic_results.at(0);
  EXPECT_EQ(added.results_by_partition.at(0).partition_error_code, kOperationNotAttempted);
  EXPECT_EQ(added.results_by_partition.at(1).partition_error_code, kUnknownTopicOrPartition);
  EXPECT_EQ(w.produce(0, "a"), kInvalidTxnState) << "the partition was not added";
  w.id = "";
  EXPECT_EQ(w.commit(), kInvalidRequest);
  w.id = std::string(INT16_MAX, 'x');
  EXPECT_EQ(w.init(), kNone);
}

TEST(TransactionRequests, ManyProducersUnderALongIdDoNotAllWaitInMemory) {
  TransactionCluster w;
  const txn::Identity real = w.producer;
  ProduceRequest request = produce_request("t", 0, w.batch("a", 0));
  request.transactional_id = std::string(INT16_MAX, 'x');
  for (int64_t other = 1; other < 400; ++other) {
    w.producer.producer = ProducerId(real.producer.value + other);
    request.topic_data[0].partition_data.push_back({0, w.batch("a", 0), {}});
  }
  const auto answers = w.ask(w.leader_of("t"), request, 12).responses.at(0).partition_responses;
  EXPECT_EQ(answers.front().error_code, kInvalidProducerIdMapping);
  EXPECT_EQ(answers.back().error_code, kNotEnoughReplicas);
  EXPECT_LT(answers.back().error_message.value_or("").size(), 400u);
  w.producer = real;
  EXPECT_EQ(w.send(0, "a"), kNone);
}

TEST(TransactionRequests, AnIdExpiresOnlyWithoutAnOpenTransaction) {
  NodeConfig config = transaction_config();
  config.transactions.id_expiration = 3_s;
  config.transactions.expiration_check = 1_s;
  TransactionCluster w(2, config);
  ASSERT_EQ(w.send(0, "a"), kNone);
  w.world.run_for(5_s);
  ASSERT_EQ(w.commit(), kNone);
  w.world.run_for(5_s);
  EXPECT_EQ(w.describe().error_code, kTransactionalIdNotFound);
  EXPECT_EQ(w.send(0, "b"), kInvalidProducerIdMapping);
  EXPECT_EQ(w.init(), kNone);
}

TEST(TransactionRequests, OffsetsOfAGroupThatIsGoneDoNotCount) {
  TransactionCluster w;
  EXPECT_EQ(w.stage(1, 5, "member"), kIllegalGeneration);
  ASSERT_EQ(w.stage(2), kNone);
  EXPECT_EQ(w.stage(3, 5, "member"), kUnknownMemberId);
  EXPECT_EQ(w.ask(w.group_coordinator(), DeleteGroupsRequest{{"g"}}, 2).results.at(0).error_code,
            kNone);
  ASSERT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.offset(), -1);
}

TEST(TransactionRequests, OffsetsAreCheckedAgainstTheMemberThatIsNamed) {
  TransactionCluster w;
  ConsumerGroupHeartbeatRequest join;
  join.group_id = "g";
  join.member_id = "member";
  join.rebalance_timeout_ms = 10'000;
  join.subscribed_topic_names = std::vector<std::string>{"t"};
  join.topic_partitions.emplace();
  const int32_t epoch = w.ask(w.group_coordinator(), join, 1).member_epoch;
  EXPECT_EQ(w.stage(1), kNone);
  EXPECT_EQ(w.stage(2, epoch, "member"), kNone);
  EXPECT_EQ(w.stage(3, epoch + 1, "member"), kIllegalGeneration);
  EXPECT_EQ(w.stage(4, epoch, "other"), kUnknownMemberId);
  ASSERT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.offset(), 2);
}

TEST(TransactionRequests, AStagedOffsetKeepsItsPartitionFromExpiring) {
  NodeConfig config = transaction_config();
  config.groups.offsets_retention = 2_s;
  config.groups.retention_check = 1_s;
  TransactionCluster w(2, config);
  ASSERT_EQ(w.stage(1), kNone);
  ASSERT_EQ(w.commit(), kNone);
  ASSERT_EQ(w.stage(2), kNone);
  w.world.run_for(5_s);
  EXPECT_EQ(w.offset(/*require_stable=*/false), 1);
  ASSERT_EQ(w.abort(), kNone);
  w.world.run_for(2_s);
  EXPECT_EQ(w.offset(), -1);
}

TEST(TransactionRequests, AClientCanAbortInAPartitionButNeverCommit) {
  TransactionCluster w;
  ASSERT_EQ(w.send(0, "a"), kNone);
  const uint32_t leader = w.leader_of("t");
  const auto mark = [&](bool commit, int16_t epoch, int32_t coordinator_epoch) {
    WriteTxnMarkersRequest request;
    request.markers.push_back(
        {w.producer.producer, ProducerEpoch(epoch), commit, {{"t", {0}}}, coordinator_epoch});
    return w.ask(leader, request, 1).markers.at(0).topics.at(0).partitions.at(0).error_code;
  };
  ProduceRequest forged =
      produce_request("t", 0, make_end_marker({w.producer.producer, w.producer.epoch, true, 1}, 0));
  forged.transactional_id = w.id;
  EXPECT_EQ(w.ask(leader, forged, 12).responses.at(0).partition_responses.at(0).error_code,
            kInvalidRecord);
  EXPECT_EQ(mark(true, 0, 0), kClusterAuthorizationFailed);
  EXPECT_EQ(mark(false, 1, 0), kInvalidProducerEpoch);
  EXPECT_EQ(w.replica(leader, "t")->view().last_stable, Offset(0));
  EXPECT_EQ(mark(false, 0, INT32_MAX), kNone);
  EXPECT_EQ(w.replica(leader, "t")->view().last_stable, Offset(2));

  ASSERT_EQ(w.abort(), kNone);
  ASSERT_EQ(w.send(0, "b"), kNone) << "the client's coordinator epoch fences nobody";
  EXPECT_EQ(mark(false, 1, 0), kTransactionCoordinatorFenced);
  ASSERT_EQ(w.commit(), kNone);
  EXPECT_EQ(w.read(0), "b");
}

TEST(TransactionRequests, AreListedByStateProducerDurationAndPattern) {
  TransactionCluster w;
  w.id = "open";
  ASSERT_EQ(w.init(), kNone);
  ASSERT_EQ(w.send(0, "a"), kNone);
  w.world.run_for(2_s);
  const auto listed = [&w](const ListTransactionsRequest& request) {
    std::string ids;
    for (uint32_t broker = 0; broker < 3; ++broker)
      for (const auto& state : w.ask(broker, request, 2).transaction_states)
        ids += state.transactional_id + " ";
    return ids;
  };
  EXPECT_EQ(listed({}), "open tx ");
  EXPECT_EQ(listed({.state_filters = {"Empty", "Dead"}}), "tx ");
  EXPECT_EQ(listed({.producer_id_filters = {w.producer.producer.value}}), "open ");
  EXPECT_EQ(listed({.state_filters = {"Ongoing"}, .duration_filter = 1000}), "open ");
  EXPECT_EQ(listed({.state_filters = {"Ongoing"}, .duration_filter = 3000}), "");
  EXPECT_EQ(listed({.transactional_id_pattern = "t."}), "tx ");
  EXPECT_EQ(w.ask(0, ListTransactionsRequest{.transactional_id_pattern = "("}, 2).error_code,
            kInvalidRegularExpression);
}

TEST(TransactionRequests, AreRefusedUntilEveryBrokerIsUpgraded) {
  NodeConfig old = small_config();
  old.format_limit = 0;
  BrokerWorld w(1, 1, old);
  w.run([](Wire& wire) {
    FindCoordinatorRequest find;
    find.key = "tx";
    find.key_type = CoordinatorType::kTransaction;
    EXPECT_EQ(wire.ask(find, 3).error_code, kCoordinatorNotAvailable);
    EXPECT_EQ(wire.ask(InitProducerIdRequest{"tx", 1000}, 5).error_code, kNotCoordinator);
    for (const auto& feature : wire.ask(ApiVersionsRequest{"test", "1"}, 4).finalized_features)
      EXPECT_NE(feature.name, "transaction.version");
  });
  EXPECT_TRUE(w.cluster.node(0)->context().controller().image().topics().empty());
}

}  // namespace
}  // namespace taffrail::test
