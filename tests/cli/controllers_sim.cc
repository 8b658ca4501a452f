// Goal: a node that is a controller only holds no partition, and operators can still see, restart
// and remove it. Method: commands as they are typed, against three controllers and two brokers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "sim/world/sim_net.h"

namespace taffrail::cli::test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;

sim::ClusterOptions with_three_controllers(sim::World& /*world*/) {
  sim::ClusterOptions options{.brokers = 5, .seeds = 3, .config = {}, .controllers = 3};
  options.adjust = [](uint32_t, NodeConfig& config) {
    config.static_configs["log.retention.ms"] = config.controller_only ? "-1" : "60000";
    if (!config.controller_only) config.default_partitions = 4;
  };
  return options;
}

TEST(SeparateControllers, CountForNeitherReplicasNorRetention) {
  Terminal t(1, with_three_controllers);
  t.ok({"kafka-console-producer", "--topic", "t"}, "a\n");
  EXPECT_EQ(t.ok({"consume", "t", "--group", "g", "-n", "1"}), "a\n");
  EXPECT_THAT(t.ok({"kafka-topics", "--describe", "--topic", "t"}),
              ContainsRegex("PartitionCount: 4\tReplicationFactor: 2.*retention.ms=60000"));
  const auto refusal = HasSubstr("that node is a controller only");
  EXPECT_THAT(t.type({"kafka-topics", "--create", "--topic", "u", "--replica-assignment", "1"}).out,
              refusal);
  EXPECT_THAT(t.type({"topic", "move", "t", "0", "1", "4"}).error, refusal);
  EXPECT_THAT(t.ok({"cluster", "health"}), HasSubstr("healthy: 2 brokers"));
  EXPECT_THAT(t.ok({"cluster", "show"}), HasSubstr("is a controller only, and leads"));
}

TEST(SeparateControllers, DoNotLowerAStatedFactorWhileBrokersStart) {
  Terminal t(4, [](sim::World& world) {
    sim::ClusterOptions options = with_three_controllers(world);
    options.config.static_configs["default.replication.factor"] = "3";
    return options;
  });
  EXPECT_THAT(t.type({"topic", "create", "t"}).error,
              HasSubstr("only 2 broker(s) are registered."));
}

TEST(SeparateControllers, AreCheckedAndRemovedThroughBrokers) {
  Terminal t(2, with_three_controllers);
  t.world.run_for(3_s);
  t.ok({"cluster", "safe-to-restart", "1"});
  t.world.net().block(t.cluster.broker(1).value, t.cluster.broker(2).value);
  t.world.run_for(5_s);
  EXPECT_THAT(t.type({"cluster", "health"}).out, ContainsRegex("link broken.*2 and 3"));
  EXPECT_EQ(t.type({"cluster", "safe-to-restart", "1"}).code, ExitCode::kUnhealthy);
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(5_s);
  EXPECT_THAT(t.type({"cluster", "health"}).out, ContainsRegex("controller away +controller 3"));
  EXPECT_EQ(t.type({"cluster", "safe-to-restart", "1"}).code, ExitCode::kUnhealthy);
  t.ok({"cluster", "safe-to-restart", "4"});
  t.ok({"cluster", "decommission", "3"});
  t.ok({"cluster", "decommission", "2"});
  t.world.run_for(3_s);
  EXPECT_TRUE(t.cluster.left(1));
  t.ok({"cluster", "health"});
}

TEST(SeparateControllers, AreUnregisteredByKafkasToolOnceTheyAreDown) {
  Terminal t(2, with_three_controllers);
  t.world.run_for(3_s);
  const auto unregister = [&](const char* id) {
    return t.type({"kafka-cluster", "unregister-controller", "--id", id});
  };
  EXPECT_THAT(unregister("3").error, HasSubstr("is alive"));
  EXPECT_THAT(unregister("4").error, HasSubstr("It is a broker"));
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(5_s);
  EXPECT_EQ(unregister("3").out, "Controller 3 is no longer registered.\n");
  EXPECT_THAT(unregister("3").error, HasSubstr("Node 3 is not registered as a controller."));
}

TEST(SeparateControllers, ABrokerWithReplicasRefusesTheRole) {
  bool as_controller = false;
  Terminal t(3, [&](sim::World&) {
    sim::ClusterOptions options;
    options.adjust = [&](uint32_t, NodeConfig& config) { config.controller_only = as_controller; };
    return options;
  });
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "1"});
  t.ok({"produce", "t", "-v", "kept"});
  as_controller = true;
  t.world.kill(t.cluster.broker(0));
  t.world.restart(t.cluster.broker(0));
  ASSERT_TRUE(t.world.run_until([&] { return !t.world.stops().empty(); }, 30_s));
  EXPECT_THAT(t.world.stops().back().why, HasSubstr("node 1 has replicas"));
  as_controller = false;
  if (!t.world.up(t.cluster.broker(0))) t.world.restart(t.cluster.broker(0));
  ASSERT_TRUE(t.cluster.await_serving(60_s));
  EXPECT_EQ(t.ok({"consume", "t", "-e"}), "kept\n");
}

}  // namespace
}  // namespace taffrail::cli::test
