// Goal: what coordinators keep belongs to topics by id, expires by the cluster's time, and outlives
// what an operator does to the internal topics. Method: three simulated brokers, raw requests.
#include <gtest/gtest.h>

#include "broker/support/on_shards.h"
#include "broker/support/transaction_world.h"
#include "consensus/driver/driver.h"
#include "storage/log/log.h"

namespace taffrail::test {
namespace {

using namespace protocol;

void remove_topic(TransactionCluster& w, std::string_view name, uint32_t broker = 0) {
  DeleteTopicsRequest request;
  request.topic_names = {std::string(name)};
  request.timeout_ms = 10'000;
  ASSERT_EQ(w.ask(broker, request, 5).responses.at(0).error_code, ErrorCode::kNone);
}

void create_again(TransactionCluster& w, uint32_t broker) {
  remove_topic(w, "t", broker);
  CreateTopicsRequest create;
  create.timeout_ms = 10'000;
  create.topics.emplace_back().name = "t";
  create.topics[0].num_partitions = create.topics[0].replication_factor = 1;
  (void)w.ask(broker, create, 7);
}

// Version 2 has a retention time, which Kafka stores without the topic's id.
ErrorCode try_commit(TransactionCluster& w, int64_t offset) {
  OffsetCommitRequest request;
  request.group_id = "g";
  request.retention_time_ms = 3'600'000;
  request.topics.push_back({"t", {}, {{0, Offset(offset), -1, "", {}}}, {}});
  return w.ask(w.group_coordinator(), request, 2).topics.at(0).partitions.at(0).error_code;
}

void commit_with_retention(TransactionCluster& w, int64_t offset) {
  ASSERT_EQ(try_commit(w, offset), ErrorCode::kNone);
}

void coordinate_on(TransactionCluster& w, uint32_t broker) {
  const std::string topic(kOffsetsTopic);
  const uint32_t from = w.group_coordinator();
  if (from == broker) return;
  const ReplicaId to = w.replica(broker, topic)->group()->raft().self();
  const PartitionKey key = w.replica(broker, topic)->key();
  begin_transfer(*w.cluster.node(from), key, to);
  w.world.run_for(2_s);
  ASSERT_EQ(w.group_coordinator(), broker);
}

// Cuts the link between the leader of group 0 and the broker after it, and gives both.
std::pair<uint32_t, uint32_t> cut_from_metadata(TransactionCluster& w) {
  const uint32_t controller = *w.cluster.leader_of(kMetadataPartition);
  const uint32_t other = (controller + 1) % 3;
  w.world.block(w.cluster.broker(controller), w.cluster.broker(other));
  w.world.block(w.cluster.broker(other), w.cluster.broker(controller));
  return {controller, other};
}

size_t stored_groups(TransactionCluster& w) {
  size_t count = 0;
  for (const group::Service* groups : group_services_of(*w.cluster.node(w.group_coordinator())))
    count += groups->table().groups().size();
  return count;
}

TEST(OffsetsOfTopics, DoNotPassToANewTopicWhileNobodyCoordinates) {
  TransactionCluster w;
  commit_with_retention(w, 7);
  const uint32_t old = w.group_coordinator();
  w.world.pause(w.cluster.broker(old));
  create_again(w, (old + 1) % 3);
  w.world.run_for(3_s);
  w.world.heal();
  w.world.run_for(3_s);
  EXPECT_EQ(w.offset(), -1);
  EXPECT_EQ(stored_groups(w), 0u);
}

TEST(OffsetsOfTopics, AreHiddenWhileAStagedOffsetKeepsThemStored) {
  TransactionCluster w;
  commit_with_retention(w, 7);
  ASSERT_EQ(w.stage(8), ErrorCode::kNone);
  remove_topic(w, "t");
  w.create_topic("t", 1, 3);
  EXPECT_EQ(w.offset(/*require_stable=*/false), -1);
}

TEST(OffsetsOfTopics, AreNotAcknowledgedForATopicThatWasCreatedAgainUnnoticed) {
  TransactionCluster w;
  coordinate_on(w, (*w.cluster.leader_of(kMetadataPartition) + 1) % 3);
  const auto [controller, coordinator] = cut_from_metadata(w);
  EXPECT_EQ(try_commit(w, 6), ErrorCode::kNone) << "the cut alone refuses nothing";
  create_again(w, controller);
  ASSERT_EQ(w.group_coordinator(), coordinator);
  EXPECT_EQ(try_commit(w, 7), ErrorCode::kCoordinatorNotAvailable);
  w.world.heal();
  w.world.run_for(10_s);
  commit_with_retention(w, 8);
  EXPECT_EQ(w.offset(), 8);
}

TEST(OffsetsOfTopics, AreNotReplacedByACoordinatorThatKnowsOnlyTheFormerTopic) {
  TransactionCluster w;
  coordinate_on(w, (*w.cluster.leader_of(kMetadataPartition) + 2) % 3);
  const auto [controller, behind] = cut_from_metadata(w);
  create_again(w, controller);
  w.world.run_for(1_s);
  commit_with_retention(w, 7);
  coordinate_on(w, behind);
  EXPECT_NE(try_commit(w, 8), ErrorCode::kNone);
  w.world.heal();
  w.world.run_for(10_s);
  EXPECT_EQ(w.offset(), 7);
}

TEST(OffsetsOfTopics, AreNotServedForATopicThatWasCreatedAgainUnnoticed) {
  TransactionCluster w;
  coordinate_on(w, (*w.cluster.leader_of(kMetadataPartition) + 1) % 3);
  commit_with_retention(w, 7);
  const auto [controller, coordinator] = cut_from_metadata(w);
  EXPECT_EQ(w.offset(), 7) << "the cut alone hides nothing";
  create_again(w, controller);
  ASSERT_EQ(w.group_coordinator(), coordinator);
  EXPECT_EQ(w.offset(), -1);
}

// Two voters have committed a deletion, and the coordinator reaches one of them, after `harm`.
void expect_no_denial_by_harmed_voter(const std::function<void(BrokerWorld&, uint32_t)>& harm) {
  TransactionCluster w;
  w.world.run_for(2_s);
  const TopicId topic = w.replica(0, "t")->key().topic;
  const auto [controller, behind] = cut_from_metadata(w);
  const uint32_t harmed = 3 - controller - behind;
  remove_topic(w, "t", controller);
  w.world.run_for(2_s);
  w.cut_off(controller);
  harm(w, harmed);
  w.world.restart(w.cluster.broker(harmed));
  for (int i = 0; i < 5; ++i) {
    std::shared_ptr<TopicChecks::Round> round;
    begin_topic_check(*w.cluster.node(behind), topic, round);
    w.world.run_for(3_s);
    ASSERT_TRUE(round != nullptr && round->done.is_set());
    EXPECT_FALSE(round->confirms(topic)) << "round " << i;
  }
}

TEST(DeletedTopics, AreNotDeniedByAVoterInDoubt) {
  expect_no_denial_by_harmed_voter([](BrokerWorld& w, uint32_t voter) {
    const Log& log = w.cluster.node(voter)->find_group(kMetadataPartition)->log();
    const auto end = log.place_of(log.last_index());
    ASSERT_TRUE(end.has_value());
    w.world.power_cut(w.cluster.broker(voter));
    ASSERT_TRUE(w.world.disk(w.cluster.broker(voter))
                    .rot_at(end->file, end->offset, 40, 3, w.world.stream(sim::StreamKind::kTest)));
  });
}

TEST(DeletedTopics, AreNotDeniedByAVoterWithANewDisk) {
  expect_no_denial_by_harmed_voter(
      [](BrokerWorld& w, uint32_t voter) { w.world.wipe(w.cluster.broker(voter)); });
}

// Writes to the partition of the topic "lone" whose only replica is on `broker`.
ErrorCode produce_alone(TransactionCluster& w, uint32_t broker) {
  int32_t partition = 0;
  while (partition < 2 && w.replica(broker, "lone", partition) == nullptr) ++partition;
  const auto answer = w.ask(broker, produce_request("lone", partition, batch_of({"a"})), 8);
  return answer.responses.at(0).partition_responses.at(0).error_code;
}

TEST(DeletedTopics, TakeNoRecordsOnABrokerThatHearsOfItFromAVoter) {
  TransactionCluster w;
  w.create_topic("lone", 3, 1);
  const auto [controller, behind] = cut_from_metadata(w);
  w.world.run_for(7_s);
  EXPECT_EQ(produce_alone(w, behind), ErrorCode::kNone) << "the cut alone refuses nothing";
  remove_topic(w, "lone", controller);
  w.world.run_for(2_s);
  EXPECT_EQ(produce_alone(w, behind), ErrorCode::kNotLeaderOrFollower);
}

TEST(DeletedTopics, AreNotPresumedByABrokerThatReachesNoVoter) {
  TransactionCluster w;
  w.create_topic("lone", 3, 1);
  w.cut_off(0);
  w.world.run_for(10_s);
  EXPECT_EQ(produce_alone(w, 0), ErrorCode::kNone);
}

TEST(OffsetsOfTopics, OutliveTheReplayOfAnEarlierDeletion) {
  TransactionCluster w;
  remove_topic(w, "t");
  w.create_topic("t", 1, 3);
  commit_with_retention(w, 7);
  for (uint32_t i = 0; i < 3; ++i) w.world.kill(w.cluster.broker(i));
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  w.world.run_for(10_s);
  EXPECT_EQ(w.offset(), 7);
}

TEST(OffsetsOfTopics, KeepTheOldLayoutOfTheirExpiryDuringAnUpgrade) {
  NodeConfig config = transaction_config();
  config.format_limit = 2;
  config.groups.retention_check = 1_s;
  TransactionCluster w(2, config);
  commit_with_retention(w, 7);
  w.world.run_for(5_s);
  std::vector<Slice> values;
  for (const group::Service* groups : group_services_of(*w.cluster.node(w.group_coordinator())))
    for (const group::Record& record : groups->table().records())
      values.push_back(*group::encode(record).second);
  ASSERT_EQ(values.size(), 1u);
  EXPECT_EQ(ByteReader(values[0]).i16(), 1) << "the version of the value";
  remove_topic(w, "t");
  w.world.run_for(1_s);
  EXPECT_EQ(stored_groups(w), 0u);
}

TEST(CoordinatorClocks, OneThatIsAheadExpiresNothing) {
  NodeConfig config = transaction_config();
  config.groups.retention_check = config.transactions.expiration_check = 1_s;
  const Duration month = Duration::from_ms(30LL * 86'400'000);
  TransactionCluster w(2, config);
  commit_with_retention(w, 7);
  for (const uint32_t broker : {w.group_coordinator(), w.coordinator()}) {
    w.world.jump_clock(w.cluster.broker(broker), month);
    w.world.run_for(5_s);
    w.world.jump_clock(w.cluster.broker(broker), month * -1);
  }
  EXPECT_EQ(w.offset(), 7);
  EXPECT_EQ(w.describe().transaction_state, "Empty");
  for (uint32_t i = 0; i < 3; ++i) w.world.jump_clock(w.cluster.broker(i), month);
  w.world.run_for(5_s);
  EXPECT_EQ(w.offset(), -1);
  EXPECT_NE(w.describe().transaction_state, "Empty");
}

TEST(InternalTopics, KeepTheirCoordinatorsWhenTheyAreWidened) {
  TransactionCluster w;
  ASSERT_EQ(w.send(0, "a"), ErrorCode::kNone);
  ASSERT_EQ(w.stage(10), ErrorCode::kNone);
  for (const std::string_view name : {kOffsetsTopic, kTransactionsTopic}) {
    CreatePartitionsRequest request;
    request.timeout_ms = 10'000;
    request.topics.push_back({std::string(name), 7, std::nullopt, {}});
    ASSERT_EQ(w.ask(0, request, 3).results.at(0).error_code, ErrorCode::kNone);
  }
  w.world.run_for(2_s);
  ASSERT_EQ(w.commit(), ErrorCode::kNone);
  for (uint32_t i = 0; i < 3; ++i) w.world.kill(w.cluster.broker(i));
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  w.world.run_for(10_s);
  EXPECT_EQ(w.offset(), 10);
}

TEST(InternalTopics, ATransactionIsAbortedOnlyOnceItsCoordinatorIsDeleted) {
  TransactionCluster w;
  ASSERT_EQ(w.init(600'000), ErrorCode::kNone);
  ASSERT_EQ(w.send(0, "a"), ErrorCode::kNone);
  const auto is_open = [&] {
    return w.replica(w.leader_of("t"), "t")->producer_table().oldest_open().has_value();
  };
  w.world.run_for(70_s);
  ASSERT_TRUE(is_open());
  w.cluster.force_deletion_of_transactions();
  w.world.run_for(1_s);
  FindCoordinatorRequest find;
  find.key = w.id;
  find.key_type = CoordinatorType::kTransaction;
  ASSERT_EQ(w.ask(0, find, 3).error_code, ErrorCode::kNone);
  w.world.run_for(10_s);
  EXPECT_FALSE(is_open());
  EXPECT_EQ(w.read(0), "");
}

TEST(StagedOffsets, AreLimitedByALongGroupNameAsCommittedOnesAre) {
  TransactionCluster w;
  w.create_topic("wide", 20, 1);
  const auto stage = [&](int32_t partitions) {
    TxnOffsetCommitRequest request;
    request.transactional_id = w.id;
    request.group_id = std::string(32'000, 'g');
    request.producer_id = w.producer.producer;
    request.producer_epoch = w.producer.epoch;
    request.topics.emplace_back().name = "wide";
    for (int32_t p = 0; p < partitions; ++p)
      request.topics[0].partitions.emplace_back().partition_index = p;
    return w.ask(w.group_coordinator(), request, 5).topics.at(0).partitions.back().error_code;
  };
  EXPECT_EQ(stage(20), ErrorCode::kInvalidCommitOffsetSize);
  EXPECT_EQ(stage(8), ErrorCode::kNone);
}

TEST(InternalTopics, ASnapshotAboveTheLimitOfALinkReachesAReplicaThatWasAway) {
  constexpr int32_t kPartitions = 20;
  constexpr int kGroups = 110;
  NodeConfig config = transaction_config();
  config.storage.wal_segment_bytes = 8_MiB;
  config.groups.offset_metadata_max = 32'000;
  config.offsets_segment_bytes = 1_MiB;
  TransactionCluster w(2, config);
  w.create_topic("wide", kPartitions, 1);
  const uint32_t coordinator = w.group_coordinator();
  const uint32_t away = (coordinator + 1) % 3;
  w.world.kill(w.cluster.broker(away));
  w.world.run_for(5_s);
  OffsetCommitRequest request;
  request.topics.emplace_back().name = "wide";
  for (int32_t p = 0; p < kPartitions; ++p)
    request.topics[0].partitions.push_back({p, Offset(7), -1, std::string(32'000, 'm'), {}});
  for (int group = 0; group < kGroups; ++group) {
    request.group_id = std::to_string(group);
    ASSERT_EQ(w.ask(coordinator, request, 8).topics.at(0).partitions.at(0).error_code,
              ErrorCode::kNone);
  }
  const std::string topic(kOffsetsTopic);
  ASSERT_TRUE(w.world.run_until(
      [&] { return w.replica(coordinator, topic)->log().compacted() != nullptr; }, 120_s));
  const size_t broken = w.log_lines("broke:").size();
  w.world.restart(w.cluster.broker(away));
  ASSERT_EQ(w.cluster.await_settled(120_s), std::nullopt);
  EXPECT_EQ(w.log_lines("broke:").size(), broken);
  coordinate_on(w, away);
  EXPECT_EQ(w.ask(away, ListGroupsRequest{}, 0).groups.size(), size_t{kGroups});
}

TEST(InternalTopics, ALargeGroupChangesItsProtocolWithinOneBatch) {
  NodeConfig config = transaction_config();
  config.storage.wal_segment_bytes = 8_MiB;
  TransactionCluster w(2, config, {}, 1);
  ConsumerGroupHeartbeatRequest beat{.group_id = "g", .member_id = "m"};
  beat.rebalance_timeout_ms = 10'000;
  beat.subscribed_topic_names.emplace(1, "t");
  beat.topic_partitions.emplace();
  ASSERT_EQ(w.ask(0, beat, 1).error_code, ErrorCode::kNone);
  // A subscription of version 0 without topics, and with data of later versions after it.
  const std::string subscription(300'000, '\0');
  JoinGroupRequest join{.group_id = "g", .session_timeout_ms = 10'000, .protocol_type = "consumer"};
  join.protocols.push_back({"range", Slice(as_bytes(subscription)), {}});
  ASSERT_EQ(w.ask(0, join, 0).error_code, ErrorCode::kNone);
  Partition& offsets = *w.replica(0, std::string(kOffsetsTopic));
  const LogIndex before = offsets.log().last_index();
  beat.member_epoch = -1;
  ASSERT_EQ(w.ask(0, beat, 1).error_code, ErrorCode::kNone);
  EXPECT_EQ(offsets.log().last_index(), before + 1);
}

// After a restart all sessions end together. Each member then leaves tombstones, whose keys
// repeat the group's long name. Returns how many batches hold that decision.
uint64_t batches_that_remove(int members) {
  NodeConfig config = transaction_config();
  config.storage.wal_segment_bytes = 8_MiB;
  TransactionCluster w(2, config, {}, 1);
  ConsumerGroupHeartbeatRequest beat{.group_id = std::string(32'000, 'g')};
  beat.rebalance_timeout_ms = 10'000;
  beat.subscribed_topic_names.emplace(1, "t");
  beat.topic_partitions.emplace();
  for (int member = 0; member < members; ++member) {
    beat.member_id = std::to_string(member);
    EXPECT_EQ(w.ask(0, beat, 1).error_code, ErrorCode::kNone);
  }
  w.world.kill(w.cluster.broker(0));
  w.world.restart(w.cluster.broker(0));
  EXPECT_EQ(w.cluster.await_settled(30_s), std::nullopt);
  const Log& log = w.replica(0, std::string(kOffsetsTopic))->log();
  const LogIndex before = log.last_index();
  const Offset first = log.next_offset();
  EXPECT_TRUE(w.world.run_until([&] { return log.next_offset() != first; }, 60_s));
  EXPECT_GT(log.next_offset().value - first.value, 2 * members);
  return log.last_index().value - before.value;
}

TEST(InternalTopics, ADecisionAboveMaxMessageBytesIsOneBatch) {
  EXPECT_EQ(batches_that_remove(30), 1u);
}

TEST(InternalTopics, ADecisionAbove16MibIsSplit) { EXPECT_EQ(batches_that_remove(300), 2u); }

}  // namespace
}  // namespace taffrail::test
