// Goal: a cluster uses newer formats exactly when all its brokers can read them (I-M7). Method:
// simulated brokers that support a chosen format level, restarted one by one.
#include <gmock/gmock.h>

#include "broker/support/broker_world.h"
#include "controller/configs/features.h"

namespace taffrail::test {
namespace {

int format_level(BrokerWorld& w, uint32_t broker) {
  return feature_level(w.cluster.node(broker)->context().controller().image(), kFormatVersion);
}

void restart_with_format(BrokerWorld& w, uint32_t broker, int16_t level) {
  w.cluster.set_format_limit(broker, level);

  w.world.restart(w.cluster.broker(broker));
  w.world.run_for(5_s);
}

protocol::UpdateFeaturesResponse set_format(BrokerWorld& w, int16_t level,
                                            protocol::FeatureUpgradeType type) {
  protocol::UpdateFeaturesRequest request;
  request.feature_updates.push_back({std::string(kFormatVersion), level, false, type, {}});
  protocol::UpdateFeaturesResponse response;
  w.run([&](Wire& wire) { response = wire.ask(request, 2); });
  return response;
}

TEST(FormatLevel, ANewClusterHasItBeforeItsFirstClient) {
  for (const uint32_t brokers : {1u, 3u, 5u}) {
    BrokerWorld w(brokers, brokers);
    for (uint32_t i = 0; i < brokers; ++i) EXPECT_EQ(format_level(w, i), 6);
  }
}

TEST(FormatLevel, RisesWhenTheLastBrokerIsUpgraded) {
  NodeConfig old = small_config();
  old.format_limit = 0;
  BrokerWorld w(1, 3, old);
  restart_with_format(w, 0, 1);
  restart_with_format(w, 1, 1);
  EXPECT_EQ(format_level(w, 0), 0);

  w.world.kill(w.cluster.broker(2));
  w.world.run_for(40_s);
  EXPECT_EQ(w.log_lines("Broker 3 does not answer: start it").size(), 1u);
  EXPECT_EQ(format_level(w, 0), 0) << "a broker that is down may come back as it was";
  EXPECT_THAT(set_format(w, 1, protocol::FeatureUpgradeType::kUpgrade).error_message.value_or(""),
              testing::HasSubstr("Broker 3 is not known to support"));

  w.cluster.set_format_limit(2, 1);
  w.world.restart(w.cluster.broker(2));
  w.world.run_for(5_s);
  for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(format_level(w, i), 1);
}

TEST(FormatLevel, ABrokerThatJoinsLaterIsTakenIfItSupportsIt) {
  sim::World world(3, sim::Knobs{});
  sim::SimCluster cluster(world, {.seeds = 1, .config = small_config(), .starts = {0_s, 3_s, 3_s}});
  cluster.set_format_limit(2, 0);
  world.run_for(6_s);
  EXPECT_TRUE(cluster.serving(1));
  ASSERT_EQ(world.stops().size(), 1u);
  EXPECT_THAT(world.stops()[0].why, testing::HasSubstr("taffrail.version=6"));
}

TEST(FormatLevel, NeverFallsAndKeepsOlderBrokersOut) {
  BrokerWorld w(2, 3);
  EXPECT_EQ(set_format(w, 0, protocol::FeatureUpgradeType::kUnsafeDowngrade).error_code,
            protocol::ErrorCode::kInvalidUpdateVersion);
  restart_with_format(w, 2, 0);
  ASSERT_FALSE(w.world.stops().empty());
  EXPECT_THAT(w.world.stops()[0].why, testing::HasSubstr("taffrail.version=6"));
}

TEST(FormatLevel, ShareGroupsAndStreamsGroupsWaitForLevel4) {
  NodeConfig old = small_config();
  old.format_limit = 3;
  BrokerWorld w(1, 3, old);
  for (uint32_t i = 0; i < 3; ++i) {
    EXPECT_EQ(format_level(w, 0), 3);
    restart_with_format(w, i, kQueueFormatLevel);
    const ClusterImage& image = w.cluster.node(0)->context().controller().image();
    for (const std::string_view name : {kShareVersion, kStreamsVersion})
      EXPECT_EQ(feature_level(image, name), i == 2 ? 1 : 0) << name << " after broker " << i;
  }
}

TEST(FormatLevel, DataFilesWaitForLevel2) {
  NodeConfig old = small_config();
  old.format_limit = 1;
  BrokerWorld w(1, 1, old);
  w.create_topic("orders");
  const auto makes_data_file = [&] {
    w.run([](Wire& wire) {
      EXPECT_EQ(wire.produce("orders", batch_of({std::string(300'000, 'x')})).error_code,
                protocol::ErrorCode::kNone);
    });
    return w.world.disk(w.cluster.broker(0)).image().find("shard-0/data").has_value();
  };
  EXPECT_FALSE(makes_data_file());
  restart_with_format(w, 0, 2);
  EXPECT_TRUE(makes_data_file());
}

}  // namespace
}  // namespace taffrail::test
