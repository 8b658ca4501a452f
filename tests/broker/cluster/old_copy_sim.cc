// Goal: a founder that starts from a copy of the time when it was the metadata's only voter does
// not serve as a cluster of its own, and leaves the others able to serve (I-R21). Method: a
// simulated cluster grows to three nodes after the copy, and a partition leaves the founder.
#include <gmock/gmock.h>

#include "broker/support/broker_world.h"
#include "client/admin/admin.h"
#include "client/producer/producer.h"
#include "sim/kafka/aimed/node_strikes.h"

namespace taffrail::test {
namespace {

/// The parameter is the number of nodes when the copy is taken.
class OldFounder : public testing::TestWithParam<uint32_t> {
 protected:
  void as_client(const std::function<void(Task&, client::Cluster&, Instant)>& body) {
    world.run_fiber(
        cluster.client(0),
        [&](Task& task, Runtime& runtime) {
          client::Cluster to(runtime, cluster.bootstrap());
          body(task, to, runtime.now() + 20_s);
          to.close(task);
        },
        60_s);
  }
  Offset write() {
    Offset offset = kNoOffset;
    as_client([&](Task& task, client::Cluster& to, Instant deadline) {
      client::Producer producer(to, {});
      const auto sent = producer.send(task, "t", 0, {"k", "v"});
      offset = sent.value().wait(task, deadline).value_or(kNoOffset);
      producer.close(task);
    });
    return offset;
  }
  void move_to(int32_t broker) {
    as_client([&](Task& task, client::Cluster& to, Instant deadline) {
      EXPECT_TRUE(client::Admin(to).move_partition(task, {"t", 0}, {{BrokerId(broker)}}, deadline));
    });
    world.run_for(10_s);
  }

  sim::World world{1};
  sim::SimCluster cluster{world, {.brokers = 3, .seeds = 1, .config = small_config()}};
};

TEST_P(OldFounder, StopsForGoodInAClusterThatHasGrown) {
  const sim::NodeId founder = cluster.broker(0);
  for (uint32_t i = GetParam(); i < 3; ++i) world.kill(cluster.broker(i));
  world.run_for(10_s);
  as_client([](Task& task, client::Cluster& to, Instant deadline) {
    ASSERT_TRUE(client::Admin(to).create_topic(task, {"t", 1, 1}, deadline));
  });
  if (GetParam() > 1) move_to(1);
  ASSERT_EQ(write(), Offset(0));
  sim::DiskImage copy = sim::copy_of(world.disk(founder), world.stream(sim::StreamKind::kWorkload));
  for (uint32_t i = GetParam(); i < 3; ++i) world.restart(cluster.broker(i));
  world.run_for(20_s);
  move_to(2);
  ASSERT_EQ(write(), Offset(1));

  world.power_cut(founder);
  world.disk(founder).image() = std::move(copy);
  // The copy leads before it meets another node.
  for (uint32_t i = 1; i < 3; ++i) world.kill(cluster.broker(i));
  world.restart(founder);
  world.run_for(5_s);
  for (uint32_t i = 1; i < 3; ++i) world.restart(cluster.broker(i));
  world.run_for(20_s);
  ASSERT_EQ(world.stops().size(), 1U);
  EXPECT_THAT(world.stops().front().why, testing::HasSubstr("a cluster of their own"));
  EXPECT_EQ(write(), Offset(2));

  for (uint32_t i = 1; i < 3; ++i) world.kill(cluster.broker(i));
  world.restart(founder);
  world.run_for(20_s);
  EXPECT_FALSE(cluster.serving(0));
}

INSTANTIATE_TEST_SUITE_P(Nodes, OldFounder, testing::Values(1U, 2U));

}  // namespace
}  // namespace taffrail::test
