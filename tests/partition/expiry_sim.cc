// Goal: an idle producer is forgotten after its time and not before, whatever leaders, restarts and
// single clocks do, and writes do not pay for the producers that are remembered. Method: one
// partition on three simulated brokers, which keep a producer for 100 s.
#include <gtest/gtest.h>

#include <set>

#include "partition/support/partition_world.h"

namespace taffrail::test {
namespace {

class ProducerExpiry : public testing::Test, public PartitionWorld {
 protected:
  static constexpr Duration kYear = Duration::from_ms(365LL * 86'400'000);

  ProducerExpiry()
      : PartitionWorld(9, {{"retention.ms", "-1"}}, 20, 64_KiB, 8_KiB, /*expiration=*/100_s) {}

  void put(int64_t time_ms, int32_t sequence = 0) {
    BatchBuilder builder({.producer_id = ProducerId(7),
                          .producer_epoch = ProducerEpoch(0),
                          .base_sequence = Sequence(sequence)});
    builder.add(time_ms, "k", "v");
    EXPECT_FALSE(write(*leader(), builder.finish()));
  }
  bool is_known() { return replica(*leader())->producer_table().size() > 0; }
  void change_leader() {
    const uint32_t from = *leader();
    on(from, [&](Task&, Runtime&) {
      replica(from)->group()->transfer_leadership(replica((from + 1) % 3)->group()->raft().self());
    });
    await_leader_but(from);
  }
  void restart_all_after(Duration time) {
    world.run_for(time);
    for (uint32_t i = 0; i < 3; ++i) {
      world.kill(cluster.broker(i));
      world.restart(cluster.broker(i));
      ASSERT_TRUE(cluster.await_serving(60_s));
      settle();
    }
  }
};

TEST_F(ProducerExpiry, GoesOnAcrossChangesOfLeader) {
  put(wall_ms(0));
  for (int i = 0; i < 2; ++i) {
    world.run_for(45_s);
    change_leader();
  }
  EXPECT_TRUE(is_known());
  world.run_for(15_s);
  EXPECT_FALSE(is_known());
}

TEST_F(ProducerExpiry, BeginsAgainWithEachBatch) {
  put(wall_ms(0));
  change_leader();
  world.run_for(60_s);
  put(wall_ms(0), 1);
  world.run_for(95_s);
  EXPECT_TRUE(is_known());
}

TEST_F(ProducerExpiry, GoesOnAcrossRestartsAndIgnoresTheClientsClock) {
  put(wall_ms(0) - kYear.ms());
  restart_all_after(5_s);
  restart_all_after(60_s);
  EXPECT_TRUE(is_known());
  world.run_for(60_s);
  EXPECT_FALSE(is_known());
}

TEST_F(ProducerExpiry, GoesOnAcrossRestartsWhenTheLogHasLostItsDates) {
  put(wall_ms(0));
  restart_all_after(60_s);
  EXPECT_FALSE(write(*leader(), timed_batch(wall_ms(0))));
  on(*leader(), [&](Task& task, Runtime& runtime) {
    EXPECT_TRUE(replica(*leader())->delete_records(task, kNoOffset, runtime.now() + 5_s));
  });
  restart_all_after(1_s);
  EXPECT_TRUE(is_known());
  world.run_for(45_s);
  EXPECT_FALSE(is_known());
}

TEST_F(ProducerExpiry, GoesOnAcrossRestartsFromAMarkerThatHasLeftTheLog) {
  TransactionMark order;
  order.producer = ProducerId(7);
  order.epoch = ProducerEpoch(1);
  order.coordinator = Term(1);
  on(*leader(), [&](Task&, Runtime&) { replica(*leader())->mark(order, [](Marked) {}); });
  restart_all_after(60_s);
  EXPECT_FALSE(write(*leader(), timed_batch(wall_ms(0))));
  on(*leader(), [&](Task& task, Runtime& runtime) {
    EXPECT_TRUE(replica(*leader())->delete_records(task, kNoOffset, runtime.now() + 5_s));
  });
  restart_all_after(1_s);
  world.run_for(20_s);
  ASSERT_TRUE(is_known());
  EXPECT_EQ(replica(*leader())->producers().at(0).last_sequence, kNoSequence);
  world.run_for(25_s);
  EXPECT_FALSE(is_known());
}

TEST_F(ProducerExpiry, IsNotHastenedByOneWrongClock) {
  put(wall_ms(0));
  const uint32_t slow = (*leader() + 1) % 3;
  world.jump_clock(cluster.broker(slow), kYear * -1);
  change_leader();
  world.run_for(5_s);
  world.jump_clock(cluster.broker(slow), kYear * 2);
  world.run_for(30_s);
  EXPECT_TRUE(is_known());
}

TEST_F(ProducerExpiry, ALargeTableIsSavedSeldomAndExpiresWhole) {
  constexpr int64_t kProducers = 5000;
  Partition& p = *replica(*leader());
  on(*leader(), [&](Task&, Runtime&) {
    for (int64_t id = 0; id < kProducers; ++id)
      ASSERT_TRUE(p.append(producer_batch(id, 0, 0), Acks::kAll, true));
  });
  world.run_for(10_s);
  ASSERT_EQ(p.producer_table().size(), static_cast<size_t>(kProducers));
  std::set<LogIndex> snapshots;
  for (int i = 0; i < 200; ++i) {
    ASSERT_FALSE(write(*leader(), timed_batch(0)));
    snapshots.insert(p.log().snapshot().id().value_or(EntryId{}).index);
  }
  EXPECT_LE(snapshots.size(), 2u);
  world.run_for(95_s);
  EXPECT_FALSE(is_known());
}

}  // namespace
}  // namespace taffrail::test
