// Goal: leaderships return to their preferred replicas by themselves, one at a time, and only to a
// replica that can keep them. Method: simulated clusters with a short interval, whose terms count
// the elections.
#include <gtest/gtest.h>

#include "base/internal_topics.h"
#include "broker/support/broker_world.h"
#include "broker/support/on_shards.h"
#include "consensus/driver/driver.h"
#include "controller/configs/setting_keys.h"
#include "sim/kafka/watches/leader_watch.h"

namespace taffrail::test {
namespace {

constexpr Duration kReturnInterval = 5_s;

struct LeaderReturn : testing::Test {
  void start(int32_t partitions, bool enabled = true, uint32_t brokers = 3, uint32_t shards = 1) {
    NodeConfig config = small_config();
    config.leader_return = enabled;
    config.leader_return_seconds = static_cast<int32_t>(kReturnInterval.ms() / 1000);
    config.groups.offsets_partitions = 6;
    config.shards = shards;
    w = std::make_unique<BrokerWorld>(1, brokers, config, knobs);
    key = {w->create_topic("t", partitions, 3), 0};
    preferred = w->leader_of("t");
  }
  /// Restarts the broker after the others have taken its leaderships.
  void bounce(uint32_t broker) {
    w->world.kill(w->cluster.broker(broker));
    w->world.run_for(2_s);
    w->world.restart(w->cluster.broker(broker));
    ASSERT_TRUE(w->cluster.await_serving(30_s));
    ASSERT_EQ(w->cluster.await_settled(30_s), std::nullopt);
  }
  /// How many partitions their first replica does not lead.
  int astray() const {
    int count = 0;
    for (uint32_t i = 0; i < w->cluster.broker_count(); ++i) {
      Node& node = *w->cluster.node(i);
      for (const Partition* partition : node.partitions()) {
        const auto* record = node.context().controller().image().find_partition(partition->key());
        if (record->replicas.front().node == node.context().id() && !partition->is_leader())
          ++count;
      }
    }
    return count;
  }
  /// Runs for some intervals, in which partition 0 must have neither an election nor a transfer.
  void expect_no_return() {
    const uint32_t leader = w->leader_of("t");
    ASSERT_NE(leader, preferred);
    const Term term = w->cluster.replica(leader, key)->term();
    EXPECT_FALSE(w->world.run_until(
        [&] {
          const RaftGroup& group = *w->cluster.replica(leader, key);
          return group.term() != term || group.raft().transferring_to().has_value();
        },
        kReturnInterval * 4));
  }
  void expect_return() {
    w->world.run_for(kReturnInterval + 3_s);
    EXPECT_EQ(w->leader_of("t"), preferred);
  }
  void set_retire(std::optional<std::string> value) {
    w->run([&](Wire& wire) {
      protocol::IncrementalAlterConfigsRequest request;
      auto& resource = request.resources.emplace_back();
      resource.resource_type = protocol::ConfigResourceType::kBroker;
      resource.resource_name = std::to_string(preferred + 1);
      auto& config = resource.configs.emplace_back();
      config.name = kRetireConfig;
      config.config_operation =
          value ? protocol::AlterConfigOp::kSet : protocol::AlterConfigOp::kDelete;
      config.value = value;
      EXPECT_EQ(wire.ask(request, 1).responses.at(0).error_code, protocol::ErrorCode::kNone);
    });
  }

  /// Writes one record to the partition's leader.
  protocol::ErrorCode write(const std::string& topic, int16_t acks = -1) {
    protocol::ErrorCode error{};
    w->run([&](Wire& wire) { error = wire.produce(topic, batch_of({"a"}), acks).error_code; },
           w->leader_of(topic));
    return error;
  }
  /// The preferred replica leads, and gives up a transfer whose TimeoutNow the network holds back.
  void give_up_transfer_to(uint32_t target) {
    w->world.run_for(1_s);
    w->world.block(w->cluster.broker(preferred), w->cluster.broker(target));
    begin_transfer(*w->cluster.node(preferred), key,
                   w->cluster.replica(target, key)->raft().self());
    w->world.run_for(1100_ms);
    ASSERT_TRUE(w->cluster.replica(preferred, key)->raft().accepts_appends());
  }

  sim::Knobs knobs;
  std::unique_ptr<BrokerWorld> w;
  PartitionKey key;
  uint32_t preferred = 0;
};

TEST_F(LeaderReturn, EvensAllTopicsOutAfterARollingRestartAndThenRests) {
  start(12, true, 3, 2);
  w->run([](Wire& wire) {
    protocol::FindCoordinatorRequest request;
    request.key = "g";
    (void)wire.ask(request, 3);
  });
  w->world.run_for(1_s);
  ASSERT_NE(w->replica(0, std::string(kOffsetsTopic), 5), nullptr);
  for (uint32_t broker = 0; broker < 3; ++broker) bounce(broker);
  EXPECT_GE(astray(), 6);
  w->world.run_for(kReturnInterval + 1_s);
  EXPECT_EQ(astray(), 0);
  const Term term = w->cluster.replica(0, key)->term();
  w->world.run_for(kReturnInterval * 3);
  EXPECT_EQ(w->cluster.replica(0, key)->term(), term);
}

TEST_F(LeaderReturn, WaitsAnIntervalAfterTheStartAndTakesOnePartitionAtATime) {
  start(60);
  bounce(preferred);
  w->world.run_for(kReturnInterval - 2_s);
  EXPECT_EQ(astray(), 20);
  const auto without_leader = [&] {
    int count = 0;
    for (int32_t p = 0; p < 60; ++p) {
      const auto leader = w->cluster.leader_of({key.topic, p});
      count += !leader || !w->cluster.replica(*leader, {key.topic, p})->raft().accepts_appends();
    }
    return count;
  };
  int most = 0;
  EXPECT_TRUE(w->world.run_until(
      [&] {
        most = std::max(most, without_leader());
        return astray() == 0;
      },
      kReturnInterval));
  EXPECT_EQ(most, 1);
}

TEST_F(LeaderReturn, CanBeTurnedOff) {
  start(1, false);
  EXPECT_FALSE(sim::find_unreturned_leader(w->cluster, {0, 1, 2}).has_value());
  bounce(preferred);
  expect_no_return();
  EXPECT_TRUE(sim::find_unreturned_leader(w->cluster, {0, 1, 2}).has_value());
}

TEST_F(LeaderReturn, SparesADrainedBrokerUntilThatIsUndone) {
  start(1);
  set_retire("leaders");
  w->world.run_for(2_s);
  expect_no_return();
  set_retire(std::nullopt);
  expect_return();
}

TEST_F(LeaderReturn, SparesAReplicaOnASlowDisk) {
  start(1);
  bounce(preferred);
  w->world.disk(w->cluster.broker(preferred)).slow_down(1'000'000, w->world.now() + 60_s);
  w->run([](Wire& wire) { wire.produce("t", batch_of({"a"})); }, w->leader_of("t"));
  expect_no_return();
}

// Each sync takes 0.8 s, so the replica stays in sync and its disk does not count as slow.
TEST_F(LeaderReturn, BlocksNoWriteForAReplicaThatLags) {
  knobs.disk.sync = {200_us, {}};
  start(1);
  bounce(preferred);
  const Instant recovers = w->world.now() + kReturnInterval * 3;
  w->world.disk(w->cluster.broker(preferred)).slow_down(4'000, recovers);
  w->run(
      [&](Wire& wire) {
        while (w->world.now() < recovers && wire.runtime().sleep_for(wire.task(), 20_ms))
          ASSERT_EQ(wire.produce("t", batch_of({"a"})).error_code, protocol::ErrorCode::kNone);
      },
      w->leader_of("t"));
  EXPECT_GE(w->log_lines("0 of 1 leaderships have returned").size(), 2u);
  expect_return();
}

// The other topic makes the disk's state known, so "t" is never written while the disk is sound.
TEST_F(LeaderReturn, IsUndoneEachTimeTheDiskBecomesSlow) {
  knobs.disk.sync = {200_us, {}};
  start(1);
  w->create_topic("other", 1, 3);
  for (int round = 0; round < 2; ++round) {
    w->world.disk(w->cluster.broker(preferred)).slow_down(20'000, w->world.now() + 4_s);
    (void)write("other");
    w->world.run_for(2500_ms);
    (void)write("t");
    w->world.run_for(1_s);
    ASSERT_NE(w->leader_of("t"), preferred) << "round " << round;
    w->world.run_for(10_s);
    (void)write("other");
    expect_return();
  }
}

TEST_F(LeaderReturn, ALateTimeoutNowLosesNoAcknowledgedRecord) {
  start(1, false);
  const uint32_t target = (preferred + 1) % 3;
  const sim::NodeId leader = w->cluster.broker(preferred);
  give_up_transfer_to(target);
  w->world.block(leader, w->cluster.broker((preferred + 2) % 3));
  w->world.after(
      100_ms, [&] { w->world.net().unblock(leader.value, w->cluster.broker(target).value, true); });
  EXPECT_EQ(write("t", 1), protocol::ErrorCode::kNotLeaderOrFollower);
  w->world.run_for(500_ms);
  ASSERT_EQ(w->leader_of("t"), target);
  EXPECT_EQ(w->replica(target, "t")->log().next_offset(), Offset(0));
}

TEST_F(LeaderReturn, WritesAreAcknowledgedAgainAfterATransferIsGivenUp) {
  start(1, false);
  give_up_transfer_to((preferred + 1) % 3);
  EXPECT_EQ(write("t", 1), protocol::ErrorCode::kNone);
}

TEST_F(LeaderReturn, SparesAReplicaThatDoesNotReachAnotherInSync) {
  start(1);
  bounce(preferred);
  const sim::NodeId third = w->cluster.broker(3 - preferred - w->leader_of("t"));
  w->world.block(w->cluster.broker(preferred), third);
  w->world.block(third, w->cluster.broker(preferred));
  expect_no_return();
}

// The move cannot end, because the broker that is to get a replica is down.
TEST_F(LeaderReturn, WaitsForTheEndOfAMove) {
  start(1, true, 4);
  uint32_t spare = 0;
  while (w->cluster.replica(spare, key) != nullptr) ++spare;
  bounce(preferred);
  const uint32_t leader = w->leader_of("t");
  w->world.kill(w->cluster.broker(spare));
  w->run(
      [&](Wire& wire) {
        std::vector<BrokerId> to;
        for (const uint32_t i : {preferred, leader, spare})
          to.push_back(BrokerId(static_cast<int32_t>(i) + 1));
        protocol::AlterPartitionReassignmentsRequest request;
        request.topics.push_back({"t", {{0, to, {}}}, {}});
        EXPECT_EQ(wire.ask(request, 1).responses.at(0).partitions.at(0).error_code,
                  protocol::ErrorCode::kNone);
      },
      leader);
  expect_no_return();
  w->world.restart(w->cluster.broker(spare));
  ASSERT_EQ(w->cluster.await_settled(30_s), std::nullopt);
  expect_return();
}

}  // namespace
}  // namespace taffrail::test
