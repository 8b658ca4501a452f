// Goal: the cluster places voters, replicas and leaders so that one failure stops little, without
// an operator's help. Method: simulated clusters that grow, shrink and lose brokers.
#include <algorithm>

#include "broker/support/broker_world.h"
#include "client/admin/balance_admin.h"
#include "controller/controller.h"
#include "sim/world/sim_net.h"

namespace taffrail::test {
namespace {

struct Planning : testing::Test {
  /// One broker for each letter, which names its rack. Only the first `seeds` start.
  void begin(const std::string& racks, uint32_t seeds) {
    sim::ClusterOptions options{
        .brokers = static_cast<uint32_t>(racks.size()), .seeds = seeds, .config = small_config()};
    options.config.groups.offsets_partitions = 4;
    options.config.groups.offsets_replicas = 1;
    options.adjust = [racks](uint32_t i, NodeConfig& each) { each.rack = racks.substr(i, 1); };
    cluster.emplace(world, options);
    for (uint32_t i = seeds; i < racks.size(); ++i) world.kill(cluster->broker(i));
    world.run_for(6_s);
  }
  void TearDown() override { EXPECT_FALSE(world.failure().has_value()); }

  void ask(const std::function<bool(Task&, client::Cluster&, Instant)>& request) {
    world.run_fiber(cluster->client(0), [&](Task& task, Runtime& runtime) {
      client::ClusterOptions options = cluster->bootstrap();
      options.bootstrap.resize(2);
      client::Cluster view(runtime, options);
      EXPECT_TRUE(request(task, view, runtime.now() + 10_s));
      view.close(task);
    });
  }
  void submit(const ControllerCommand& command) {
    const uint32_t leader = cluster->leader_of(kMetadataPartition).value();
    world.run_fiber(cluster->broker(leader), [&](Task& task, Runtime& runtime) {
      const auto reply =
          cluster->node(leader)->context().controller().submit(task, command, runtime.now() + 5_s);
      EXPECT_EQ(reply.value().items.at(0).message, "");
    });
  }
  void create(const char* name, int32_t partitions, int16_t replicas) {
    submit(CreateTopicsCommand{{{name, partitions, replicas}}});
    world.run_for(1_s);
  }
  void set(int8_t type, const char* name, const char* key, const char* value) {
    submit(AlterConfigsCommand{{{type, name, {{key, AlterConfigsCommand::Op::kSet, value}}}}});
  }
  void join(uint32_t broker) {
    world.restart(cluster->broker(broker));
    world.run_for(3_s);
  }
  void use_a_group() {
    ask([](Task& task, client::Cluster& view, Instant deadline) {
      protocol::FindCoordinatorRequest request;
      request.key = "g";
      return view.connect_any(task, deadline).value()->call(task, request, deadline, 2).has_value();
    });
  }
  const TopicRecord& topic(std::string_view name) {
    return *cluster->newest_controller()->image().find_topic(name);
  }
  /// For each broker, the partitions that it leads, or else those in which it votes.
  std::vector<int> count(std::string_view name, bool leaders = false) {
    std::vector<int> counts(cluster->broker_count());
    for (PartitionKey key{topic(name).id, 0}; key.partition < std::ssize(topic(name).partitions);
         ++key.partition) {
      const std::optional<uint32_t> leader = cluster->leader_of(key);
      if (leader && leaders) ++counts[*leader];
      if (!leader || leaders) continue;
      for (const ReplicaId& voter : cluster->replica(*leader, key)->configuration().voters)
        ++counts[static_cast<size_t>(voter.node.value) - 1];
    }
    return counts;
  }

  sim::World world{1, {}};
  std::optional<sim::SimCluster> cluster;
};

TEST_F(Planning, TheMetadataSurvivesTheLossOfARack) {
  begin("abcaabc", 3);
  for (uint32_t i = 3; i < 7; ++i) join(i);
  for (const uint32_t i : {0, 3, 4}) world.kill(cluster->broker(i));
  world.run_for(5_s);
  ASSERT_TRUE(cluster->leader_of(kMetadataPartition));
  create("t", 1, 3);
}

TEST_F(Planning, PartitionsWithoutAMajorityHoldNoRepairUp) {
  begin("aaaa", 4);
  create("clicks", 16, 2);
  create("orders", 8, 3);
  world.kill(cluster->broker(3));
  world.run_for(3_s);
  set(4, "4", "taffrail.retire", "replicas");
  world.run_for(5_s);
  EXPECT_EQ(count("orders"), (std::vector{8, 8, 8, 0}));
}

TEST_F(Planning, InternalTopicsGrowWithTheCluster) {
  begin("abc", 1);
  use_a_group();
  join(1);
  EXPECT_EQ(count("__consumer_offsets"), (std::vector{4, 0, 0}));
  join(2);
  EXPECT_EQ(count("__consumer_offsets"), (std::vector{4, 4, 4}));
  set(4, "1", "taffrail.retire", "replicas");
  world.run_for(8_s);
  EXPECT_EQ(count("__consumer_offsets"), (std::vector{0, 4, 4}));
  EXPECT_TRUE(cluster->left(0));
}

TEST_F(Planning, InternalTopicsAreCreatedWithThreeReplicas) {
  begin("abc", 3);
  use_a_group();
  world.run_for(1_s);
  EXPECT_EQ(topic("__consumer_offsets").partitions[0].first_members().size(), 3u);
}

TEST_F(Planning, AResizedTopicIsSpreadOverRacksAndStaysBalanced) {
  begin("abcab", 4);
  set(4, "", "taffrail.balance", "true");
  create("t", 8, 1);
  set(2, "t", "taffrail.replicas", "3");
  ask([](Task& task, client::Cluster& view, Instant deadline) {
    return client::BalanceAdmin(view).describe(task, deadline).value().state == "balancing";
  });
  world.run_for(5_s);
  EXPECT_EQ(count("t"), (std::vector{4, 8, 8, 4, 0}));
  join(4);
  world.run_for(8_s);
  EXPECT_EQ(count("t"), (std::vector{4, 4, 8, 4, 4}));
}

TEST_F(Planning, AFullBrokerGetsNoReplicasAndIsReported) {
  begin("aaaa", 4);
  world.disk(cluster->broker(3)).limit_space(world.knobs().disk.capacity_bytes / 50);
  world.run_for(11_s);
  create("t", 4, 3);
  set(4, "3", "taffrail.retire", "replicas");
  world.run_for(3_s);
  EXPECT_EQ(count("t"), (std::vector{4, 4, 4, 0}));
  const Notices& notices =
      cluster->node(cluster->leader_of(kMetadataPartition).value())->context().notices();
  EXPECT_TRUE(notices.contains("no space for replicas"));
  world.disk(cluster->broker(3)).unlimit_space();
  world.run_for(5_s);
  EXPECT_EQ(count("t"), (std::vector{4, 4, 0, 4}));
  EXPECT_FALSE(notices.contains("no space for replicas"));
}

struct StalledDecommission : Planning {
  /// `harm` hits the target as soon as it is chosen.
  void expect_another_target(const std::function<void(uint32_t)>& harm) {
    begin("aaaaa", 5);
    create("t", 1, 3);
    const auto partition = [this] { return topic("t").partitions[0]; };
    const int32_t leaving = partition().replicas[2].node.value;
    set(4, std::to_string(leaving).c_str(), "taffrail.retire", "replicas");
    ASSERT_TRUE(world.run_until([&] { return partition().moving(); }, 5_s));
    const auto target = static_cast<uint32_t>(partition().replicas[2].node.value - 1);
    harm(target);
    world.run_for(small_config().replica_lag_max * 2 + 10_s);
    EXPECT_FALSE(partition().moving());
    std::vector expected(5, 1);
    expected[target] = expected[static_cast<size_t>(leaving - 1)] = 0;
    EXPECT_EQ(count("t"), expected);
  }
};

TEST_F(StalledDecommission, LeavesATargetThatDies) {
  expect_another_target([this](uint32_t i) { world.kill(cluster->broker(i)); });
}

TEST_F(StalledDecommission, LeavesATargetThatFills) {
  expect_another_target([this](uint32_t i) {
    world.disk(cluster->broker(i)).limit_space(0);
    // The log is so short that it would fit into the files that the target has.
    const uint32_t leader = cluster->leader_of({topic("t").id, 0}).value();
    world.net().block(cluster->broker(leader).value, cluster->broker(i).value);
    // The partition's leader has to reach the controller.
    if (cluster->leader_of(kMetadataPartition) != i) return;
    world.pause(cluster->broker(i));
    world.run_for(3_s);
    world.resume(cluster->broker(i));
  });
}

TEST_F(Planning, AStoppingBrokerSpreadsItsLeaderships) {
  begin("abc", 3);
  create("t", 60, 3);
  world.run_for(2_s);
  cluster->stop(1, [this] { world.kill(cluster->broker(1)); });
  world.run_for(2_s);
  EXPECT_EQ(count("t", /*leaders=*/true), (std::vector{30, 0, 30}));
}

TEST_F(Planning, ABrokerThatWasLateForANewTopicSoonLeadsItsShare) {
  begin("abc", 3);
  const uint32_t late = (cluster->leader_of(kMetadataPartition).value() + 1) % 3;
  world.pause(cluster->broker(late));
  create("t", 12, 3);
  world.run_for(900_ms);
  ASSERT_EQ(count("t", /*leaders=*/true)[late], 0);
  world.resume(cluster->broker(late));
  world.run_for(3_s);
  EXPECT_EQ(count("t", /*leaders=*/true), (std::vector{4, 4, 4}));
}

}  // namespace
}  // namespace taffrail::test
