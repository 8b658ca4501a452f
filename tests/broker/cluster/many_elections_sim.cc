// Goal: the partitions of a dead broker get their leaders in one round each, and only some of them
// campaign at a time. Method: three brokers with 1,800 partitions, of which one is killed.
#include <gtest/gtest.h>

#include "broker/support/broker_world.h"
#include "consensus/driver/driver.h"
#include "partition/partition.h"

namespace taffrail::test {
namespace {

TEST(ManyElections, TakeTurnsAndSplitNoVote) {
  constexpr int32_t kPartitions = 1800;
  BrokerWorld w(96, 3);
  w.create_topic("t", kPartitions, 3);
  w.world.run_for(2_s);
  std::vector<std::pair<const Raft*, Term>> replicas;
  for (int32_t p = 0; p < kPartitions; ++p) {
    const Raft& raft = w.replica(0, "t", p)->group()->raft();
    if (raft.leader()->node == BrokerId(3)) replicas.emplace_back(&raft, raft.term());
  }
  ASSERT_GT(replicas.size(), 500u);
  // Votes wait for the disk, so that campaigns pile up if nothing holds them back.
  w.world.disk(w.cluster.broker(0)).slow_down(30, w.world.now() + 1_s);
  w.world.kill(w.cluster.broker(2));
  for (int ms = 0; ms < 1000; ms += 2) {
    w.world.run_for(2_ms);
    ASSERT_LE(std::ranges::count_if(
                  replicas, [](const auto& one) { return one.first->role() == Role::kCandidate; }),
              256);
  }
  for (const auto& [raft, term] : replicas) {
    ASSERT_TRUE(raft->leader() && raft->leader()->node != BrokerId(3));
    ASSERT_EQ(raft->term(), term + 1);
  }
}

}  // namespace
}  // namespace taffrail::test
