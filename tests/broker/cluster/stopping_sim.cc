// Goal: a node that is stopped leaves no group without a leader, and waits only where another can
// take over. Method: Node::stop() in simulated clusters, timed by the world's clock.
#include <gtest/gtest.h>

#include "broker/support/broker_world.h"

namespace taffrail::test {
namespace {

// Stops those brokers at once, and returns how long the last one took.
Duration stop_together(BrokerWorld& w, const std::vector<uint32_t>& brokers) {
  const Instant begun = w.world.now();
  size_t stopped = 0;
  for (const uint32_t i : brokers)
    w.world.spawn(w.cluster.broker(i), "stop", [&, i](Task& task, Runtime&) {
      w.cluster.node(i)->stop(task);
      ++stopped;
    });
  EXPECT_TRUE(w.world.run_until([&] { return stopped == brokers.size(); }, 90_s));
  return w.world.now() - begun;
}

TEST(Stopping, HandsEveryLeadershipOverFirst) {
  NodeConfig config = small_config();
  config.shards = 3;
  BrokerWorld w(1, 3, config);
  const TopicId id = w.create_topic("t", 12, 3);
  std::vector<PartitionKey> keys{kMetadataPartition};
  for (int32_t p = 0; p < 12; ++p) keys.push_back({id, p});
  const BrokerId going = w.cluster.node(0)->context().controller().leader();
  const auto broker = static_cast<uint32_t>(going.value - 1);
  w.world.run_for(1_s);
  EXPECT_LT(stop_together(w, {broker}).ms(), 500);
  for (const PartitionKey& key : keys) {
    const BrokerId leader = w.cluster.node((broker + 1) % 3)->find_group(key)->leader();
    EXPECT_TRUE(leader != going && leader != kNoBroker) << key.text();
  }
}

TEST(Stopping, WaitsForNothingWhereNobodyCanTakeOver) {
  BrokerWorld lone(1, 1);
  lone.create_topic("t", 3);
  EXPECT_LT(stop_together(lone, {0}).ms(), 100);
  BrokerWorld all(1, 3);
  all.create_topic("t", 6, 3);
  EXPECT_LT(stop_together(all, {0, 1, 2}).ms(), 100);
  BrokerWorld two(1, 3);
  two.create_topic("t", 6, 3);
  EXPECT_LT(stop_together(two, {0, 1}).ms(), 100);
}

// The successors answer, but cannot make their logs or their votes durable for a minute.
Duration stop_beside_stalled_followers(BrokerWorld& w, int16_t acks) {
  const uint32_t leader = w.leader_of("t");
  for (uint32_t i = 0; i < 3; ++i)
    if (i != leader) w.world.disk(w.cluster.broker(i)).stick_syncs(w.world.now() + 60_s);
  w.run([&](Wire& wire) { (void)wire.produce("t", batch_of({"v"}), acks); }, leader);
  return stop_together(w, {leader});
}

TEST(Stopping, GivesUpAfterFiveSeconds) {
  BrokerWorld w(1, 3);
  w.create_topic("t", 1, 3);
  const Duration took = stop_beside_stalled_followers(w, -1);
  EXPECT_GT(took.ms(), 4000);
  EXPECT_LT(took.ms(), 5100);
}

TEST(Stopping, WaitsUntilAMajorityHasWhatItAcknowledgedAndThenHandsOver) {
  BrokerWorld w(1, 3);
  w.create_topic("t", 1, 3);
  const uint32_t leader = w.leader_of("t");
  const Duration took = stop_beside_stalled_followers(w, 1);
  EXPECT_GT(took.ms(), 59'000);
  EXPECT_LT(took.ms(), 62'000);
  w.world.run_for(1_s);
  EXPECT_EQ(w.replica((leader + 1) % 3, "t")->view().high_watermark, Offset(1));
}

}  // namespace
}  // namespace taffrail::test
