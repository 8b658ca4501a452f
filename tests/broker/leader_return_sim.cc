// Goal: leaderships return to their preferred replicas by themselves, one at a time, and only to a
// replica that can keep them. Method: simulated clusters with a short interval, whose terms count
// the elections.
#include <gtest/gtest.h>

#include "base/internal_topics.h"
#include "broker/support/broker_world.h"
#include "consensus/driver.h"
#include "controller/setting_keys.h"
#include "sim/checkers/leader_watch.h"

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
    w = std::make_unique<BrokerWorld>(1, brokers, config);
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
