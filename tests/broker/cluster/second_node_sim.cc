// Goal: of two nodes with one id the second is told so and ends, and the first does not notice; a
// node whose disk was replaced takes its place again. Method: a simulated cluster, and one more
// process with an id of the test's choice.
#include <gmock/gmock.h>

#include "broker/support/broker_world.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;

/// A node as `taffrail serve` runs it.
struct OneMore {
  OneMore(Runtime& runtime, NodeConfig config) : node(runtime, std::move(config)) {
    runtime.spawn(scope, "main", [this, &runtime](Task& task) {
      const Result<> started = node.start(task);
      if (!started && started.error().code != Errc::kCancelled)
        runtime.stop_node(started.error().text());
    });
  }
  Node node;
  Scope scope;
};

struct SecondNode : testing::Test {
  SecondNode() : w(1, 3), machine(w.world.add_node()) { w.create_topic("t", 3, 3); }
  void start(int32_t id) {
    NodeConfig config = small_config();
    const std::string& name = w.world.name(machine);
    config.id = BrokerId(id);
    config.listeners["PLAINTEXT"] = {{name, 9092}, {name, 9092}};
    config.internal = {{name, 9093}, {name, 9093}};
    for (uint32_t i = 0; i < 3; ++i)
      config.seeds.push_back({w.world.name(w.cluster.broker(i)), 9093});
    w.world.start(
        machine, [config](Runtime& runtime) { return std::make_shared<OneMore>(runtime, config); });
  }
  const ClusterImage& image() { return w.cluster.node(0)->context().controller().image(); }
  std::string where(int32_t id) {
    const BrokerRecord* broker = image().find_broker(BrokerId(id));
    return broker == nullptr ? "" : broker->internal.host;
  }

  BrokerWorld w;
  sim::NodeId machine;
};

TEST_F(SecondNode, IsToldAndTheFirstGoesOnUndisturbed) {
  const size_t broken = w.log_lines("link to node 2").size();
  const Term epoch = w.replica(0, "t")->epoch();
  start(2);
  ASSERT_TRUE(w.world.run_until([&] { return !w.world.stops().empty(); }, 10_s));
  EXPECT_EQ(w.world.stops()[0].node, machine);
  EXPECT_THAT(
      w.world.stops()[0].why,
      HasSubstr("node 2 runs already at n2:9093 on another disk. If this machine was replaced"));
  w.world.run_for(5_s);
  EXPECT_EQ(where(2), "n2");
  EXPECT_EQ(w.log_lines("link to node 2").size(), broken) << "nobody lost the way to the first";
  EXPECT_EQ(w.replica(0, "t")->epoch(), epoch);
  // Another id is all that it takes.
  start(4);
  EXPECT_TRUE(w.world.run_until([&] { return !where(4).empty(); }, 20_s));
}

TEST_F(SecondNode, ReplacesADeadNodeWhichStopsOnItsReturn) {
  w.world.kill(w.cluster.broker(1));
  w.world.run_for(5_s);
  start(2);
  ASSERT_TRUE(w.world.run_until([&] { return where(2) == w.world.name(machine); }, 30_s));
  EXPECT_TRUE(w.world.stops().empty());
  w.world.restart(w.cluster.broker(1));
  ASSERT_TRUE(w.world.run_until([&] { return !w.world.stops().empty(); }, 20_s));
  EXPECT_THAT(w.world.stops()[0].why, HasSubstr("node 2 runs already at"));
  EXPECT_EQ(where(2), w.world.name(machine));
}

// The node moves by a copy of its directory, and its old machine starts again.
TEST_F(SecondNode, ACopyOfARunningNodeIsRefused) {
  const sim::NodeId old = w.cluster.broker(2);
  w.world.run_for(5_s);
  copy_disk(w.world, old, machine);
  w.world.kill(old);
  start(3);
  ASSERT_TRUE(w.world.run_until([&] { return where(3) == w.world.name(machine); }, 30_s));
  w.world.run_for(1_s);
  w.world.restart(old);
  ASSERT_TRUE(w.world.run_until([&] { return !w.world.stops().empty(); }, 20_s));
  EXPECT_EQ(w.world.stops()[0].node, old);
  EXPECT_THAT(w.world.stops()[0].why, HasSubstr("with a copy of this data directory"));
  EXPECT_EQ(where(3), w.world.name(machine));
}

TEST(SecondNodes, OfTwoCopiesThatStartTogetherOneEnds) {
  struct Run : SecondNode {
    void TestBody() override {}
  };
  for (const Duration later : {0_ms, 300_ms, 1_s, 3_s, 5_s}) {
    Run r;
    const sim::NodeId old = r.w.cluster.broker(2);
    r.w.world.run_for(5_s);
    copy_disk(r.w.world, old, r.machine);
    r.w.world.kill(old);
    r.start(3);
    r.w.world.run_for(later);
    r.w.world.restart(old);
    r.w.world.run_for(40_s);
    ASSERT_EQ(r.w.world.stops().size(), 1u) << later.ms();
    EXPECT_THAT(r.w.world.stops()[0].why, HasSubstr("with a copy of this data directory"));
    EXPECT_NE(r.where(3), r.w.world.name(r.w.world.stops()[0].node));
  }
}

TEST_F(SecondNode, AReplacedDiskIsNotADuplicateNode) {
  w.world.wipe(w.cluster.broker(1));
  w.world.restart(w.cluster.broker(1));
  ASSERT_TRUE(w.cluster.await_serving(60_s));
  const auto unsettled = w.cluster.await_settled(60_s);
  EXPECT_FALSE(unsettled.has_value()) << *unsettled;
  EXPECT_TRUE(w.world.stops().empty());
}

}  // namespace
}  // namespace taffrail::test
