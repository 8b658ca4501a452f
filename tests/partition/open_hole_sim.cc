// Goal: a leader that has lost a segment deletes nothing early, on any replica, before its repair.
// Method: one of three replicas restarts with a spoiled segment, and is handed the leadership. The
// segment is so large that its repair takes a while.
#include <gtest/gtest.h>

#include "consensus/driver.h"
#include "partition/support/partition_world.h"
#include "storage/store.h"

namespace taffrail::test {
namespace {

constexpr int64_t kHourMs = 3'600'000;
constexpr int kOld = 5;
constexpr int kLost = 120;

class OpenHole : public ::testing::Test, public PartitionWorld {
 protected:
  // A snapshot after every entry lets the damaged replica serve without reading the hole.
  OpenHole()
      : PartitionWorld(7,
                       {{"retention.ms", "-1"},
                        {"segment.ms", "60000"},
                        {"min.compaction.lag.ms", "3600000"},
                        {"min.cleanable.dirty.ratio", "0"}},
                       1, 4_MiB, 1_GiB),
        first_leader(*leader()),
        damaged((first_leader + 1) % 3),
        now_ms(wall_ms(0)) {
    write_segment(kOld, now_ms - 4 * kHourMs, 800);
    write_segment(kLost, now_ms, 600'000);
  }

  void write_segment(int count, int64_t time_ms, size_t size) {
    for (int i = 0; i < count; ++i) ASSERT_FALSE(write(first_leader, timed_batch(time_ms, size)));
    world.run_for(1_s);
    on(damaged, [&](Task& task, Runtime&) {
      Log& log = const_cast<Log&>(replica(damaged)->log());
      EXPECT_TRUE(log.store().checkpoint(task));
      log.end_segment();
    });
  }

  void lead_without_the_second_segment() {
    const PartitionKey key = replica(0)->key();
    const sim::NodeId node = cluster.broker(damaged);
    world.run_for(2_s);
    world.kill(node);
    int seen = 0;
    for (const auto& [path, file] : world.disk(node).image().files())
      if (path.ends_with(".log") && path.contains(key.text()) && ++seen == 2)
        sim::DiskImage::rot(*file, 0, 20, world.stream(sim::StreamKind::kTest), 0, 32);
    world.restart(node);
    const auto follows = [&] {
      Partition* partition = replica(damaged);
      return partition != nullptr && partition->group() != nullptr &&
             partition->group()->leader() != kNoBroker;
    };
    ASSERT_TRUE(world.run_until(follows, 60_s));
    const BrokerId target = replica(damaged)->group()->raft().self().node;
    for (int i = 0; i < 2000 && leader() != damaged; ++i) {
      if (leader() == first_leader)
        on(first_leader, [&](Task&, Runtime&) {
          (void)cluster.replica(first_leader, key)->hand_over([&](BrokerId id) {
            return id == target;
          });
        });
      world.run_for(2_ms);
    }
    ASSERT_TRUE(world.run_until(
        [&] { return leader() == damaged && replica(damaged)->log_start_is_current(); }, 10_s));
    ASSERT_FALSE(replica(damaged)->log().holes().empty());
  }

  void expect_every_replica_to_hold(Offset offset) {
    for (uint32_t i = 0; i < 3; ++i)
      on(i, [&](Task& task, Runtime&) {
        const auto read = replica(i)->read(task, offset, replica(i)->view(), 1, true);
        ASSERT_TRUE(read && !read->empty()) << "broker " << i;
        EXPECT_EQ(BatchView::parse(read->front())->base_offset(), offset) << "broker " << i;
      });
  }

  const uint32_t first_leader;
  const uint32_t damaged;
  const int64_t now_ms;
};

TEST_F(OpenHole, DeleteRecordsKeepsTheRestOfIt) {
  write_segment(5, now_ms, 800);
  ASSERT_NO_FATAL_FAILURE(lead_without_the_second_segment());
  on(damaged, [&](Task& task, Runtime& runtime) {
    EXPECT_TRUE(replica(damaged)->delete_records(task, Offset(100), runtime.now() + 10_s));
  });
  world.run_for(20_s);
  EXPECT_TRUE(starts_at(Offset(100)));
  expect_every_replica_to_hold(Offset(100));
}

TEST_F(OpenHole, RetentionKeepsYoungRecordsBetweenOldOnes) {
  write_segment(5, now_ms - 4 * kHourMs, 800);
  ASSERT_NO_FATAL_FAILURE(lead_without_the_second_segment());
  set("retention.ms", "3600000");
  world.run_for(20_s);
  EXPECT_TRUE(starts_at(Offset(kOld)));
  expect_every_replica_to_hold(Offset(kOld));
}

TEST_F(OpenHole, RetentionKeepsYoungRecordsAtTheEnd) {
  ASSERT_NO_FATAL_FAILURE(lead_without_the_second_segment());
  set("retention.ms", "3600000");
  world.run_for(20_s);
  EXPECT_TRUE(starts_at(Offset(kOld)));
  expect_every_replica_to_hold(Offset(kOld));
}

TEST_F(OpenHole, RetentionGoesOnAfterTheRepair) {
  ASSERT_NO_FATAL_FAILURE(lead_without_the_second_segment());
  set("retention.ms", "1000");
  EXPECT_TRUE(world.run_until([&] { return starts_at(Offset(kOld + kLost)); }, 60_s));
}

TEST_F(OpenHole, CompactionKeepsYoungVersions) {
  ASSERT_NO_FATAL_FAILURE(lead_without_the_second_segment());
  set("cleanup.policy", "compact");
  world.run_for(60_s);
  EXPECT_EQ(replica(damaged)->log().prefix_offset(), Offset(kOld));
  expect_every_replica_to_hold(Offset(kOld));
}

}  // namespace
}  // namespace taffrail::test
