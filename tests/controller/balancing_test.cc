// Goal: the balancer's moves start only when they are safe and wanted, and are cancelled when they
// no longer are. Method: single decisions and steps on a small cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "controller/configs/throttles.h"
#include "controller/support/balanced_cluster.h"

namespace taffrail {
namespace {

using protocol::ErrorCode;
using testing::HasSubstr;

struct Balancing : testing::Test {
  Balancing() { cluster.join(); }

  ItemReply set(int8_t type, const std::string& name, const std::string& key, std::string value) {
    return cluster
        .run(AlterConfigsCommand{{{type, name, {{key, AlterConfigsCommand::Op::kSet, value}}}}})
        .items.at(0);
  }
  TopicPlacement placement(const std::string& name) {
    return cluster.image.find_topic(std::string_view(name))->placement;
  }
  /// Every disk has 1000 MiB, and every partition `size` bytes.
  Usage usage(ByteCount size, ByteCount free_on_fourth = 1000_MiB) {
    Usage all;
    for (const BrokerId id : cluster.alive)
      all.disks[id] = {{1000_MiB, id == BrokerId(4) ? free_on_fourth : 900_MiB}};
    for (int32_t p = 0; p < 8; ++p)
      all.partitions[{topic, p}] = {size, BrokerId(1 + p % 3), true, false, {}};
    return all;
  }
  BalanceStep step(const Usage& now, bool is_enabled = true, std::set<BrokerId> absent = {}) {
    const std::vector<RunningMove> running = moves_in_progress(cluster.image).of_balancer;
    std::vector<PlannedMove> candidates;
    for (const PlannedMove& move : cluster.plan().moves)
      if (move.goal == BalanceGoal::kReplicas) candidates.push_back(move);
    return next_balancing_step({cluster.image, running, candidates, now, is_enabled, absent});
  }
  PlannedMove start_one() {
    const PlannedMove move = cluster.plan().moves.front();
    EXPECT_EQ(cluster.start({move}).items.at(0).error, ErrorCode::kNone);
    return move;
  }
  std::string refusal() {
    return cluster.start({cluster.plan().moves.front()}).items.at(0).message;
  }

  GrowingCluster cluster{3};
  const TopicId topic = cluster.create("t", 8, 3);
};

TEST_F(Balancing, ABrokerReceivesTwoLargePartitionsAtATimeOrManySmallOnes) {
  EXPECT_EQ(step(usage(kLargePartition)).start.size(), 2u);
  EXPECT_EQ(step(usage(1_MiB)).start.size(), 6u);
  start_one();
  EXPECT_EQ(step(usage(kLargePartition)).start.size(), 1u);
}

TEST_F(Balancing, AMoveStartsOnlyIfItFitsBesideTheBytesThatAreStillToCome) {
  const PlannedMove running = start_one();
  // 200 MiB are the reserve, and a copy of 80 MiB is given 90.
  Usage now = usage(80_MiB, 370_MiB);
  EXPECT_TRUE(step(now).start.empty());
  EXPECT_THAT(step(now).postpone.at(0).why, HasSubstr("space on broker 4"));
  now.partitions[running.key].copies = {{BrokerId(4), 20_MiB}};
  EXPECT_EQ(step(now).start.size(), 1u);
  now.partitions[running.key].size.reset();
  EXPECT_TRUE(step(now).start.empty());
  EXPECT_EQ(step(usage(80_MiB, 280_MiB)).drop.size(), 5u);
}

TEST_F(Balancing, EachPartitionIsCheckedAgainstTheDirectoryThatWillHoldIt) {
  Usage now = usage(1_MiB);
  now.disks[BrokerId(4)] = {{1000_MiB, 1000_MiB}, {1000_MiB, 100_MiB}};
  const BalanceStep chosen = step(now);
  ASSERT_FALSE(chosen.start.empty());
  ASSERT_FALSE(chosen.drop.empty());
  for (const PlannedMove& move : chosen.start) EXPECT_EQ(directory_of(move.key, 2), 0u);
}

TEST_F(Balancing, NoMoveStartsWithoutFiguresOrWithAnUnsoundReplica) {
  Usage now = usage(1_MiB);
  now.disks.erase(BrokerId(4));
  EXPECT_TRUE(step(now).start.empty());
  for (const bool is_damaged : {false, true}) {
    now = usage(1_MiB);
    for (auto& [key, partition] : now.partitions)
      partition.is_in_sync = partition.is_damaged = is_damaged;
    EXPECT_TRUE(step(now).start.empty());
  }
}

TEST_F(Balancing, ARunningMoveIsCancelledWhenItIsNoLongerSafeOrWanted) {
  const PlannedMove move = start_one();
  EXPECT_TRUE(step(usage(100_MiB, 280_MiB)).cancel.empty());
  EXPECT_THAT(step(usage(200_MiB, 280_MiB)).cancel.at(0).why, HasSubstr("85% full"));
  EXPECT_THAT(step(usage(1), false).cancel.at(0).why, HasSubstr("stopped"));
  EXPECT_TRUE(step(usage(1), true, {BrokerId(1)}).cancel.empty());
  EXPECT_THAT(step(usage(1), true, {BrokerId(4)}).cancel.at(0).why, HasSubstr("away"));
  ASSERT_EQ(set(4, "4", "taffrail.retire", "leaders").error, ErrorCode::kNone);
  EXPECT_THAT(step(usage(1)).cancel.at(0).why, HasSubstr("drained"));

  cluster.run(BalanceCommand{cluster.last_index.value, {{topic, move.key.partition, {}}}});
  EXPECT_EQ(brokers_of(cluster.image.find_partition(move.key)->replicas), move.from);
  EXPECT_TRUE(step(usage(1)).cancel.empty());
}

TEST_F(Balancing, TheControllerRefusesAMoveThatWasPlannedOnOlderFacts) {
  const PlannedMove last = cluster.plan().moves.back();
  const int64_t before = cluster.last_index.value;
  start_one();
  EXPECT_THAT(
      cluster.run(BalanceCommand{before, {{topic, last.key.partition, last.to}}}).items[0].message,
      HasSubstr("another move has begun"));
  cluster.alive.erase(cluster.alive.begin());
  EXPECT_EQ(refusal(), "broker 1 is away");
  cluster.alive.insert(cluster.alive.begin(), BrokerId(1));
  set(4, "", "taffrail.balance", "false");
  EXPECT_EQ(refusal(), "balancing is stopped");
  set(4, "", "taffrail.balance", "true");
  set(2, "t", "taffrail.balance", "false");
  EXPECT_EQ(cluster.start({last}).items[0].message, "the topic is placed manually");
}

TEST_F(Balancing, EveryManualAssignmentTakesATopicFromTheBalancerUntilItIsHandedBack) {
  const std::vector<BrokerId> first = {BrokerId(1)};
  cluster.run(CreateTopicsCommand{{{.name = "made", .assignments = {{0, first}, {1, first}}}}});
  cluster.create("grown", 1, 1);
  cluster.run(CreatePartitionsCommand{{{"grown", 2, {{first}}}}});
  // The operator asks for the very move that the balancer is making.
  const PlannedMove move = start_one();
  ASSERT_EQ(move.key.topic, topic);
  cluster.run(MovePartitionsCommand{{{"t", move.key.partition, move.to}}});
  EXPECT_TRUE(moves_in_progress(cluster.image).of_balancer.empty());
  for (const char* name : {"made", "grown", "t"})
    EXPECT_EQ(placement(name), TopicPlacement::kManual);
  EXPECT_TRUE(cluster.plan().moves.empty());

  EXPECT_EQ(set(2, "made", "taffrail.balance", "maybe").error, ErrorCode::kInvalidConfig);
  EXPECT_EQ(set(4, "1", "taffrail.balance", "false").error, ErrorCode::kInvalidRequest);
  EXPECT_EQ(set(2, "made", "taffrail.balance", "true").error, ErrorCode::kNone);
  EXPECT_TRUE(cluster.image.find_topic(std::string_view("made"))->configs.empty());
  EXPECT_EQ(cluster.plan().moves.size(), 1u);
  EXPECT_THAT(refusal(), HasSubstr("another reassignment"));
}

TEST_F(Balancing, ADecommissionLeavesTopicsWithTheBalancer) {
  const std::vector<BrokerId> to = {BrokerId(2), BrokerId(3), BrokerId(4)};
  const auto command =
      decode_command(encode_command(MovePartitionsCommand{{{"t", 0, to}}, true, true}));
  cluster.run(command.value());
  EXPECT_EQ(placement("t"), TopicPlacement::kAutomatic);
  EXPECT_EQ(moves_in_progress(cluster.image).other, "t-0");
}

TEST(BalancingAfterAnUpgrade, LeavesTheOldTopicsAlone) {
  GrowingCluster cluster(3, {}, 2);
  cluster.create("old", 8, 3);
  cluster.run(MovePartitionsCommand{{{"old", 0, {{BrokerId(1)}}}}});
  EXPECT_LE(encode_records(cluster.records).view()[0], 2) << "an old release has to read it";
  cluster.set_level(3);
  const TopicId fresh = cluster.create("new", 8, 3);
  cluster.join();
  ASSERT_FALSE(cluster.plan().moves.empty());
  for (const PlannedMove& move : cluster.plan().moves) EXPECT_EQ(move.key.topic, fresh);
  EXPECT_EQ(ClusterImage::decode(cluster.image.encode()).value(), cluster.image);
}

TEST_F(Balancing, ItsRecordsAndSnapshotsAreReadAsTheyWereWritten) {
  const PlannedMove move = start_one();
  EXPECT_EQ(decode_records(encode_records(cluster.records)).value(), cluster.records);
  set(2, "t", "taffrail.balance", "false");
  EXPECT_EQ(decode_records(encode_records(cluster.records)).value(), cluster.records);
  for (const bool with_access : {false, true}) {
    ASSERT_TRUE(!with_access ||
                cluster.image.apply(SetSaltKey{std::string(16, 'k')}, LogIndex(99)));
    const Slice snapshot = cluster.image.encode();
    EXPECT_EQ(ClusterImage::decode(snapshot).value(), cluster.image);
    for (size_t size = 0; size < snapshot.size(); ++size)
      EXPECT_FALSE(ClusterImage::decode(snapshot.sub(0, size)).has_value());
  }
  const Slice command = encode_command(BalanceCommand{7, {{topic, 1, move.to}, {topic, 2, {}}}});
  EXPECT_EQ(encode_command(decode_command(command).value()), command);
}

TEST_F(Balancing, ThrottlesActOnListedReplicasAndOnItsOwnMoves) {
  const auto rates = [&](int32_t partition) {
    const ThrottleRates r =
        throttle_rates(cluster.image, {topic, partition}, BrokerId(1), BrokerId(4));
    return std::pair(r.leader.value_or(0), r.follower.value_or(0));
  };
  const int32_t moved = start_one().key.partition;
  const int32_t other = (moved + 1) % 8;
  using Rates = std::pair<ByteCount, ByteCount>;
  EXPECT_EQ(rates(moved), Rates(kBalancerRateDefault, kBalancerRateDefault));
  set(4, "", "leader.replication.throttled.rate", "5");
  set(4, "", "follower.replication.throttled.rate", "6");
  set(4, "4", "follower.replication.throttled.rate", "7");
  EXPECT_EQ(rates(moved), Rates(5, 7));
  EXPECT_EQ(rates(other), Rates(0, 0));
  set(2, "t", "leader.replication.throttled.replicas", std::to_string(other) + ":1");
  set(2, "t", "follower.replication.throttled.replicas", std::to_string(other) + ":1");
  EXPECT_EQ(rates(other), Rates(5, 0));
  set(2, "t", "follower.replication.throttled.replicas", "*");
  EXPECT_EQ(rates(other), Rates(5, 7));
}

TEST(ThrottleBucket, CountsTheTimeOfASlowReadButSavesLittleOfAPause) {
  ThrottleBucket bucket;
  const Instant now = Instant{} + 1_s;
  EXPECT_EQ(bucket.charge(Instant{}, 1000, 0), Duration{});
  EXPECT_EQ(bucket.charge(now, 1000, 0), Duration{});
  EXPECT_EQ(bucket.charge(now + 50_ms, 1000, 55), Duration{});
  EXPECT_GT(bucket.charge(now + 50_ms, 1000, 1), Duration{});
}

TEST(ThrottleBucket, PassesItsRateAndFollowsAChangeAtOnce) {
  ThrottleBucket bucket;
  Instant now;
  int64_t sent = 0;
  while (now < Instant{} + 100_s) {
    const Duration wait = bucket.charge(now, 1000, 0);
    if (wait == Duration{}) (void)bucket.charge(now, 1000, 300);
    sent += wait == Duration{} ? 300 : 0;
    now = now + std::max(wait, 100_us);
  }
  EXPECT_GE(sent, 100'000);
  EXPECT_LE(sent, 100'300);
  EXPECT_EQ(bucket.charge(now, 1, UINT32_MAX), 1_s);
  EXPECT_EQ(bucket.charge(now + 10_ms, UINT64_MAX, 0), Duration{});
  EXPECT_EQ(bucket.charge(now + 1_s, 0, 0), 1_s);
}

}  // namespace
}  // namespace taffrail
