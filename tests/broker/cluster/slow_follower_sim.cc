// Goal: a follower whose disk is slow holds a bounded amount of entries in memory, however many
// partitions it follows, and catches up afterwards. Method: the other two brokers take 160 MB
// while its disk all but stands still.
#include <gtest/gtest.h>

#include "broker/support/broker_world.h"
#include "storage/store.h"

namespace taffrail::test {
namespace {

TEST(SlowFollower, QueuesABoundedAmountForItsDisk) {
  BrokerWorld w(95, 3);
  constexpr int32_t kPartitions = 24;
  w.create_topic("t", kPartitions, 3);
  w.world.run_for(2_s);
  const uint32_t slow = 2;
  w.world.disk(w.cluster.broker(slow)).slow_down(1'000'000, w.world.now() + 1_s);
  const Slice batch = batch_of({std::string(1'000'000, 'x')});
  ByteCount most = 0;
  for (int32_t partition = 0; partition < kPartitions; ++partition) {
    const uint32_t leader = w.leader_of("t", partition);
    if (leader == slow) continue;
    w.run(
        [&](Wire& wire) {
          for (int i = 0; i < 10; ++i)
            ASSERT_EQ(wire.produce("t", batch, -1, 8, partition).error_code,
                      protocol::ErrorCode::kNone);
        },
        leader);
    most = std::max(most, w.cluster.node(slow)->store()->wal().queued_bytes());
  }
  EXPECT_GT(most, 60_MiB) << "the disk was to fall behind";
  EXPECT_LT(most, 70_MiB);
  EXPECT_EQ(w.cluster.await_settled(3600_s), std::nullopt);
}

}  // namespace
}  // namespace taffrail::test
