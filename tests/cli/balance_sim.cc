// Goal: `cluster balance` shows what the balancer does and leaves alone, and controls it. Method:
// commands are typed against a simulated cluster whose fourth broker starts late.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;
using testing::Not;

sim::ClusterOptions growing_cluster(int16_t format_limit) {
  sim::ClusterOptions options{.brokers = 4, .seeds = 3, .config = {}};
  options.config.format_limit = format_limit;
  options.adjust = [](uint32_t, NodeConfig& config) { config.balances = true; };
  return options;
}

TEST(ClusterBalance, ShowsThePlanWhileStoppedAndWaitsForItsEnd) {
  Terminal t(1, [](sim::World&) { return growing_cluster(INT16_MAX); });
  t.ok({"cluster", "balance", "--stop"});
  t.ok({"cluster", "drain", "4"});
  t.ok({"topic", "create", "orders", "-p", "8", "-r", "3"});
  t.ok({"topic", "create", "pinned", "-p", "4", "-r", "3"});
  t.ok({"cluster", "drain", "4", "--undo"});
  const std::string stopped = t.ok({"cluster", "balance", "--exclude", "pinned"});
  EXPECT_THAT(stopped, HasSubstr("stopped, because taffrail.balance is false: 0 moves running"));
  EXPECT_THAT(stopped, HasSubstr("placed manually or excluded: pinned"));
  EXPECT_EQ(t.type({"cluster", "balance", "--wait"}).code, ExitCode::kUnhealthy);
  EXPECT_EQ(t.type({"cluster", "balance", "--include", "missing"}).code, ExitCode::kNotFound);

  // A replica that is being filled is no problem for `cluster health`.
  t.ok({"cluster", "config", "-C", "follower.replication.throttled.rate=0"});
  t.ok({"cluster", "balance", "--start"});
  t.world.run_for(5_s);
  EXPECT_THAT(t.ok({"cluster", "health"}), HasSubstr("partition(s) are moving"));
  EXPECT_THAT(t.ok({"cluster", "balance"}), HasSubstr("B\n")) << "the column COPIED has a unit";
  const std::string stopping = t.ok({"cluster", "balance", "--stop"});
  EXPECT_NE(stopping.contains("being cancelled"), stopping.contains(": 0 moves running"));
  t.ok({"cluster", "balance", "--stop", "--wait"});
  t.ok({"cluster", "config", "--default", "follower.replication.throttled.rate"});

  const auto done =
      nlohmann::json::parse(t.ok({"cluster", "balance", "--start", "--wait", "-o", "json"}));
  EXPECT_EQ(done["state"], "balanced");
  EXPECT_EQ(done["brokers"][3]["replicas"], 6);
  EXPECT_EQ(done["manual_topics"][0], "pinned");
  t.ok({"cluster", "balance", "--include", "pinned", "--wait"});
  EXPECT_EQ(t.cluster.node(3)->partitions().size(), 9u);
}

TEST(ClusterDrain, IsRefusedForTheLastBroker) {
  Terminal t(5, 2);
  t.ok({"topic", "create", "orders", "-p", "2", "-r", "2"});
  t.ok({"cluster", "drain", "1"});
  EXPECT_THAT(t.type({"cluster", "drain", "2"}).error, HasSubstr("Undo another drain first"));
  t.ok({"cluster", "drain", "1", "--undo"});
  t.ok({"cluster", "drain", "2"});
}

TEST(ClusterBalance, HealthNotesThatAFullDiskBlocksIt) {
  Terminal t(3, [](sim::World&) { return growing_cluster(INT16_MAX); });
  t.ok({"cluster", "drain", "4"});
  t.ok({"topic", "create", "orders", "-p", "8", "-r", "3"});
  t.world.disk(t.cluster.broker(3)).limit_space(t.world.knobs().disk.capacity_bytes / 10);
  t.ok({"cluster", "drain", "4", "--undo"});
  EXPECT_EQ(t.type({"cluster", "balance", "--wait"}).code, ExitCode::kUnhealthy);
  t.world.run_for(10_s);
  EXPECT_THAT(t.ok({"cluster", "health"}),
              testing::ContainsRegex("balancing blocked +cluster +a disk of broker 4 is 9[01]%"));
  t.world.disk(t.cluster.broker(3)).unlimit_space();
  t.world.run_for(5_s);
  t.ok({"cluster", "balance", "--wait"});
  EXPECT_THAT(t.type({"cluster", "health"}).out, Not(HasSubstr("blocked")));
}

TEST(ClusterBalance, HealthNotesABrokerWithoutARackBesideOthersThatHaveOne) {
  for (const uint32_t racks : {0u, 3u, 4u}) {
    Terminal t(4, [racks](sim::World&) {
      sim::ClusterOptions options{.brokers = 4, .config = {}};
      options.adjust = [racks](uint32_t i, NodeConfig& config) {
        if (i < racks) config.rack = "rack-" + std::to_string(i);
      };
      return options;
    });
    ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
    const std::string out = t.ok({"cluster", "health", "-o", "json"});
    EXPECT_EQ(out.contains("no rack"), racks == 3) << out;
    EXPECT_EQ(out.contains(R"("where":"broker 4")"), racks == 3) << out;
  }
}

TEST(ClusterBalance, MovesTheTopicsOfAnOlderReleaseOnlyOnRequest) {
  Terminal t(2, [](sim::World&) { return growing_cluster(2); });
  t.ok({"cluster", "drain", "4"});
  t.ok({"topic", "create", "orders", "-p", "8", "-r", "3"});
  t.ok({"cluster", "drain", "4", "--undo"});
  EXPECT_THAT(t.ok({"cluster", "balance"}), HasSubstr("paused, because not every broker"));
  EXPECT_NE(t.type({"cluster", "balance", "--include-old"}).code, ExitCode::kOk);
  for (uint32_t i = 0; i < 4; ++i) {
    t.cluster.set_format_limit(i, INT16_MAX);
    t.world.kill(t.cluster.broker(i));
    t.world.restart(t.cluster.broker(i));
  }
  t.world.run_for(45_s);
  EXPECT_TRUE(t.cluster.node(3)->partitions().empty());
  EXPECT_THAT(t.ok({"cluster", "health"}), HasSubstr("--include-old"));
  EXPECT_THAT(t.ok({"cluster", "balance"}), HasSubstr("--include-old"));
  t.ok({"cluster", "balance", "--include-old", "--wait"});
  EXPECT_EQ(t.cluster.node(3)->partitions().size(), 6u);
  EXPECT_THAT(t.ok({"cluster", "health"}), Not(HasSubstr("--include-old")));
}

}  // namespace
}  // namespace taffrail::cli::test
