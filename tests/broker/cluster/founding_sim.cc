// Goal: a node that was in a cluster founds no second one, whichever of its disks is missing, and a
// second cluster that came about all the same is reported. Method: simulated clusters that lose the
// first disk of a node, or the disk of their only seed.
#include <gmock/gmock.h>

#include "broker/support/broker_world.h"
#include "node/startup/identity.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;

NodeConfig with_two_disks() {
  NodeConfig config = small_config();
  config.data_dirs = {"/disk-1", "/disk-2"};
  return config;
}

TEST(Founding, ANodeWithoutItsFirstDiskFoundsNothing) {
  BrokerWorld w(1, 1, with_two_disks());
  w.create_topic("t", 8);
  w.world.wipe(w.cluster.broker(0), 0);
  w.world.restart(w.cluster.broker(0));
  ASSERT_TRUE(w.world.run_until([&] { return !w.world.stops().empty(); }, 20_s));
  EXPECT_THAT(w.world.stops()[0].why, HasSubstr("Mount the first disk"));
  EXPECT_THAT(w.log_lines("this broker's replica"), testing::IsEmpty());
}

TEST(Founding, ANodeWithoutItsFirstDiskJoinsNoOtherCluster) {
  BrokerWorld w(1, 2, with_two_disks(), {}, /*seeds=*/1);
  w.create_topic("t", 8, 2);
  w.world.wipe(w.cluster.broker(1), 0);
  w.world.wipe(w.cluster.broker(0));
  w.world.restart(w.cluster.broker(0));
  ASSERT_TRUE(w.world.run_until([&] { return w.log_lines(": founded").size() == 2; }, 20_s));
  w.world.restart(w.cluster.broker(1));
  ASSERT_TRUE(w.world.run_until([&] { return !w.world.stops().empty(); }, 20_s));
  EXPECT_THAT(w.world.stops()[0].why, HasSubstr("but its seeds belong to cluster"));
  EXPECT_THAT(w.log_lines("this broker's replica"), testing::IsEmpty());
}

TEST(Founding, SeedsWithoutTheirFirstDisksFoundNothing) {
  BrokerWorld w(1, 3, with_two_disks());
  w.create_topic("t", 8, 3);
  w.world.wipe(w.cluster.broker(0));
  for (uint32_t i = 1; i < 3; ++i) w.world.wipe(w.cluster.broker(i), 0);
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  w.world.run_for(20_s);
  EXPECT_EQ(w.log_lines(": founded").size(), 3u) << "only those of the first start";
  EXPECT_THAT(w.log_lines("this broker's replica"), testing::IsEmpty());
}

struct LoneSeed : testing::Test {
  LoneSeed() : w(1, 3, small_config(), {}, /*seeds=*/1), seed(w.cluster.broker(0)) {
    w.create_topic("t", 3, 3);
    w.world.run_for(10_s);
    cluster = w.cluster.node(0)->context().cluster();
  }
  std::string troubles_of(uint32_t broker) {
    std::string all;
    w.run(
        [&](Wire& wire) {
          for (const auto& directory : wire.ask(protocol::DescribeLogDirsRequest{}, 4).results)
            for (const auto& trouble : directory.troubles) all += trouble.what;
        },
        broker);
    return all;
  }

  BrokerWorld w;
  sim::NodeId seed;
  ClusterId cluster;
};

TEST_F(LoneSeed, JoinsTheClusterThatDialsItsNewDisk) {
  for (const Duration away : {0_ms, 700_ms, 7_s, 8_s, 9_s}) {
    w.world.wipe(seed);
    w.world.run_for(away);
    w.world.restart(seed);
    ASSERT_TRUE(w.cluster.await_serving(60_s));
    ASSERT_EQ(w.cluster.node(0)->context().cluster(), cluster) << away.ms();
    ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
    w.world.run_for(10_s);
    EXPECT_EQ(troubles_of(0), "");
  }
}

TEST_F(LoneSeed, ASecondClusterIsReportedByBoth) {
  w.world.wipe(seed);
  for (uint32_t i = 1; i < 3; ++i) w.world.kill(w.cluster.broker(i));
  w.world.restart(seed);
  ASSERT_TRUE(w.world.run_until([&] { return w.cluster.serving(0); }, 30_s));
  for (uint32_t i = 1; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  ASSERT_TRUE(w.cluster.await_serving(60_s));
  w.world.run_for(30_s);
  EXPECT_THAT(troubles_of(0), HasSubstr("there is a second cluster"));
  EXPECT_THAT(troubles_of(1), HasSubstr("there is a second cluster: node 1 at n1:9093"));
  w.world.kill(seed);
  w.world.run_for(15_s);
  EXPECT_EQ(troubles_of(1), "");
}

}  // namespace
}  // namespace taffrail::test
