// Goal: the partitions of a dead broker get their leaders in one round each, and only some of them
// campaign at a time. Method: three brokers with many partitions, and one is killed.
#include <gtest/gtest.h>

#include "broker/support/broker_world.h"
#include "consensus/driver/counts.h"
#include "consensus/driver/driver.h"
#include "node/shard/shard.h"
#include "partition/partition.h"

namespace taffrail::test {
namespace {

TEST(ManyElections, TakeTurnsAndSplitNoVote) {
  constexpr int32_t kPartitions = 3600;
  BrokerWorld w(96, 3);
  w.create_topic("t", kPartitions, 3);
  w.world.run_for(2_s);
  std::vector<std::pair<const Raft*, Term>> replicas;
  for (int32_t p = 0; p < kPartitions; ++p) {
    const Raft& raft = w.replica(0, "t", p)->group()->raft();
    if (raft.leader()->node == BrokerId(3)) replicas.emplace_back(&raft, raft.term());
  }
  ASSERT_GT(replicas.size(), 1100u);
  // Votes wait for the disk, so that campaigns pile up if nothing holds them back.
  w.world.disk(w.cluster.broker(0)).slow_down(30, w.world.now() + 1_s);
  w.world.kill(w.cluster.broker(2));
  for (int ms = 0; ms < 1000; ms += 2) {
    w.world.run_for(2_ms);
    ASSERT_LE(std::ranges::count_if(
                  replicas, [](const auto& one) { return one.first->role() == Role::kCandidate; }),
              512);
  }
  for (const auto& [raft, term] : replicas) {
    ASSERT_TRUE(raft->leader() && raft->leader()->node != BrokerId(3));
    ASSERT_EQ(raft->term(), term + 1);
  }
}

TEST(ManyElections, BeginAtOnceWithOneCampaignEachAndSpreadTheLeaders) {
  constexpr int32_t kPartitions = 300;
  sim::Knobs knobs;
  knobs.net.latency = {200_us, {}};
  knobs.disk.sync = {1_ms, {}};
  knobs.cpu.slice = {Duration{100}, {}};
  NodeConfig config = small_config();
  config.raft = NodeConfig().raft;
  config.shards = 1;
  BrokerWorld w(1, 3, config, knobs);
  w.create_topic("t", kPartitions, 3);
  w.world.run_for(2_s);
  const uint32_t controller = w.cluster.leader_of(kMetadataPartition).value();
  const uint32_t other = (controller + 1) % 3;
  const uint32_t victim = (controller + 2) % 3;
  const auto leaders = [&](uint32_t i) {
    return std::ranges::count_if(w.cluster.node(i)->partitions(), &Partition::is_leader);
  };
  const auto campaigns = [&](uint32_t i) {
    return w.cluster.node(i)->shards().front()->driver()->counts().campaigns;
  };
  const auto orphans = static_cast<uint64_t>(leaders(victim));
  const uint64_t before = campaigns(controller) + campaigns(other);
  w.world.kill(w.cluster.broker(victim));
  w.world.run_for(30_ms);
  EXPECT_EQ(leaders(controller) + leaders(other), kPartitions);
  w.world.run_for(2_s);
  // The other follower's usual timer may run out before the successor begins.
  EXPECT_LE(campaigns(controller) + campaigns(other) - before, orphans + orphans / 20);
  EXPECT_GT(std::min(leaders(controller), leaders(other)), kPartitions * 2 / 5);
}

}  // namespace
}  // namespace taffrail::test
