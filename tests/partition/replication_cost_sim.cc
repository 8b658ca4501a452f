// Goal: a follower acknowledges all the requests of one sync with one message.
// Method: three simulated brokers; the leader appends faster than the disks sync, and the messages
// are counted.
#include <gtest/gtest.h>

#include "partition/support/partition_world.h"
#include "storage/store.h"

namespace taffrail::test {
namespace {

TEST(ReplicationCost, AFollowerSendsOneAcknowledgementForTheRequestsOfOneSync) {
  PartitionWorld w(1);
  const uint32_t leader = w.leader().value();
  ASSERT_FALSE(w.write(leader, timed_batch(1)));
  w.world.run_for(1_s);
  const Partition& follower = *w.replica((leader + 1) % 3);
  const ReplicaId watched = follower.group()->raft().self();
  size_t requests = 0;
  std::map<WalSequence, size_t> replies;
  w.cluster.on_step = [&](const PartitionKey& key, const RaftSent* sent) {
    if (sent == nullptr || key != follower.key()) return;
    if (sent->to == watched && std::holds_alternative<AppendRequest>(sent->message)) ++requests;
    if (sent->from == watched) ++replies[follower.log().store().wal().durable()];
  };
  w.on(leader, [&](Task& task, Runtime& runtime) {
    for (int i = 0; i < 10; ++i) {
      ASSERT_TRUE(w.replica(leader)->append(timed_batch(1), Acks::kAll, true));
      ASSERT_TRUE(runtime.sleep_for(task, Duration{1000}));
    }
  });
  w.world.run_for(100_ms);
  w.cluster.on_step = nullptr;
  EXPECT_EQ(w.replica(leader)->view().high_watermark, Offset(11));
  EXPECT_LT(replies.size(), requests) << "some requests share a sync";
  for (const auto& [sync, count] : replies) EXPECT_EQ(count, 1u) << sync.value;
}

}  // namespace
}  // namespace taffrail::test
