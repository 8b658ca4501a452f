// Goal: a replica that has lost a file deletes nothing early, on any replica, and gives no wrong
// answer before its repair. Method: one of three replicas restarts with a spoiled file, and is
// handed the leadership. The file is so large that its repair takes a while.
#include <gtest/gtest.h>

#include "consensus/driver/driver.h"
#include "partition/support/partition_world.h"
#include "storage/compaction/compacted_file.h"
#include "storage/store.h"

namespace taffrail::test {
namespace {

constexpr int64_t kHourMs = 3'600'000;
constexpr int kFew = 5;
constexpr int kMany = 120;
constexpr size_t kLarge = 600'000;

class OpenHole : public ::testing::Test, public PartitionWorld {
 protected:
  // A snapshot after every entry lets the damaged replica serve without reading the hole.
  explicit OpenHole(int16_t replicas = 3)
      : PartitionWorld(7,
                       {{"retention.ms", "-1"},
                        {"segment.ms", "60000"},
                        {"max.message.bytes", "8000000"},
                        {"min.cleanable.dirty.ratio", "0"}},
                       1, 4_MiB, 1_GiB, 86'400_s, replicas),
        damaged((*leader() + 1) % 3),
        young_ms(wall_ms(0) - 120'000),
        old_ms(young_ms - 4 * kHourMs) {}

  /// Every record has a key of its own.
  void put(int batches, int64_t time_ms, size_t size = 100, int records = 1) {
    for (int i = 0; i < batches; ++i) {
      BatchBuilder builder;
      for (int r = 0; r < records; ++r)
        builder.add(time_ms, std::to_string(keys++), std::string(size, 'v'));
      ASSERT_FALSE(write(*leader(), builder.finish()));
    }
  }

  void flush(bool end_segment = false) {
    world.run_for(1_s);
    for (uint32_t i = 0; i < 3; ++i) {
      if (replica(i) == nullptr) continue;
      on(i, [&](Task& task, Runtime&) {
        Log& log = const_cast<Log&>(replica(i)->log());
        EXPECT_TRUE(log.store().checkpoint(task));
        if (end_segment) log.end_segment();
      });
    }
  }

  void put_segment(int batches, int64_t time_ms, size_t size = 100, int records = 1) {
    put(batches, time_ms, size, records);
    flush(true);
  }

  void await_leader() {
    ASSERT_TRUE(world.run_until(
        [&] { return leader() && replica(*leader())->log_start_is_current(); }, 60_s));
  }

  void move_to(const std::vector<uint32_t>& brokers) {
    std::vector<BrokerId> ids;
    for (const uint32_t broker : brokers) ids.emplace_back(static_cast<int32_t>(broker) + 1);
    const uint32_t via = *leader();
    on(via, [&](Task& task, Runtime& runtime) {
      MovePartitionsCommand command;
      command.partitions.push_back({"t", 0, ids});
      const auto reply =
          cluster.node(via)->context().controller().submit(task, command, runtime.now() + 10_s);
      ASSERT_TRUE(reply && reply->items[0].error == protocol::ErrorCode::kNone);
    });
  }

  void put_old_then_young() {
    put_segment(kFew, old_ms);
    put_segment(kMany, young_ms, kLarge);
  }

  void compact_all() {
    set("cleanup.policy", "compact,delete");
    const auto clean = [&] {
      for (uint32_t i = 0; i < 3; ++i)
        if (replica(i)->log().prefix_offset() < Offset(keys)) return false;
      return true;
    };
    ASSERT_TRUE(world.run_until(clean, 400_s));
    world.run_for(5_s);
  }

  /// Kills the broker, and spoils a header in the partition's `nth` file of that kind.
  void spoil(uint32_t broker, std::string_view ending, int nth, uint64_t position = 0) {
    const std::string directory = replica(broker)->key().text();
    const sim::NodeId node = cluster.broker(broker);
    world.kill(node);
    for (const auto& [path, file] : world.disk(node).image().files()) {
      if (!path.ends_with(ending) || !path.contains(directory) || --nth != 0) continue;
      ASSERT_TRUE(
          world.disk(node).rot_at(path, position, 32, 20, world.stream(sim::StreamKind::kTest)));
    }
    ASSERT_LE(nth, 0);
  }

  void restart_damaged(std::string_view ending, int nth, uint64_t position = 0) {
    world.run_for(2_s);
    ASSERT_NO_FATAL_FAILURE(spoil(damaged, ending, nth, position));
    world.restart(cluster.broker(damaged));
    const auto follows = [&] {
      Partition* partition = replica(damaged);
      return partition != nullptr && partition->group() != nullptr &&
             partition->group()->leader() != kNoBroker;
    };
    ASSERT_TRUE(world.run_until(follows, 60_s));
  }

  void hand_over_to(uint32_t heir) {
    const PartitionKey key = replica(heir)->key();
    const BrokerId id = replica(heir)->group()->raft().self().node;
    const auto is_heir = [id](BrokerId other) { return other == id; };
    for (int i = 0; i < 5000 && leader() != heir; ++i) {
      if (const std::optional<uint32_t> now = leader())
        on(*now, [&](Task&, Runtime&) { (void)cluster.replica(*now, key)->hand_over(is_heir); });
      world.run_for(2_ms);
    }
    ASSERT_TRUE(world.run_until(
        [&] { return leader() == heir && replica(heir)->log_start_is_current(); }, 10_s));
  }

  void lead_damaged(std::string_view ending = ".log", int nth = 2, uint64_t position = 0) {
    ASSERT_NO_FATAL_FAILURE(restart_damaged(ending, nth, position));
    ASSERT_NO_FATAL_FAILURE(hand_over_to(damaged));
    const Log& log = replica(damaged)->log();
    ASSERT_TRUE(!log.holes().empty() || (log.compacted() && log.compacted()->damaged()));
  }

  void trim(int64_t before) {
    const uint32_t broker = *leader();
    on(broker, [&](Task& task, Runtime& runtime) {
      EXPECT_TRUE(replica(broker)->delete_records(task, Offset(before), runtime.now() + 10_s));
    });
  }

  void expect_every_replica_to_start_at(int64_t offset) {
    world.run_for(20_s);
    EXPECT_TRUE(starts_at(Offset(offset)));
    for (uint32_t i = 0; i < 3; ++i)
      on(i, [&](Task& task, Runtime&) {
        const auto read = replica(i)->read(task, Offset(offset), replica(i)->view(), 1, true);
        ASSERT_TRUE(read && !read->empty()) << "broker " << i;
        EXPECT_LE(BatchView::parse(read->front())->base_offset(), Offset(offset)) << "broker " << i;
      });
  }

  const uint32_t damaged;
  const int64_t young_ms;
  const int64_t old_ms;
  int64_t keys = 0;
};

TEST_F(OpenHole, DeleteRecordsKeepsTheRestOfIt) {
  put_old_then_young();
  put_segment(kFew, young_ms);
  ASSERT_NO_FATAL_FAILURE(lead_damaged());
  trim(100);
  expect_every_replica_to_start_at(100);
}

TEST_F(OpenHole, IsRepairedAfterATrimIntoOneOfItsBatches) {
  put_segment(kFew, young_ms);
  put_segment(kMany, young_ms, kLarge / 2, 2);
  put_segment(kFew, young_ms);
  ASSERT_NO_FATAL_FAILURE(restart_damaged(".log", 2));
  trim(206);
  expect_every_replica_to_start_at(206);
  EXPECT_TRUE(replica(damaged)->log().holes().empty());
}

TEST_F(OpenHole, RetentionKeepsYoungRecordsBetweenOldOnes) {
  put_old_then_young();
  put_segment(kFew, old_ms);
  ASSERT_NO_FATAL_FAILURE(lead_damaged());
  set("retention.ms", "3600000");
  expect_every_replica_to_start_at(kFew);
}

TEST_F(OpenHole, RetentionKeepsYoungRecordsAtTheEnd) {
  put_old_then_young();
  ASSERT_NO_FATAL_FAILURE(lead_damaged());
  set("retention.ms", "3600000");
  expect_every_replica_to_start_at(kFew);
}

TEST_F(OpenHole, RetentionKeepsYoungRecordsOfALostCompactedChunk) {
  // A file with few chunks has no index.
  put(12, old_ms, 7'000'000);
  put_segment(1, young_ms, 100, kFew);
  ASSERT_NO_FATAL_FAILURE(compact_all());
  const uint64_t last = replica(damaged)->log().compacted()->chunks().back().position;
  ASSERT_NO_FATAL_FAILURE(lead_damaged(".compacted", 1, last));
  set("retention.ms", "3600000");
  expect_every_replica_to_start_at(12);
}

TEST_F(OpenHole, RetentionKeepsYoungRecordsOfALostCompactedFile) {
  put_segment(kMany, young_ms, kLarge);
  ASSERT_NO_FATAL_FAILURE(compact_all());
  set("min.cleanable.dirty.ratio", "0.9");
  put_segment(1, old_ms);
  ASSERT_NO_FATAL_FAILURE(lead_damaged(".compacted", 1));
  set("retention.ms", "3600000");
  expect_every_replica_to_start_at(0);
}

TEST_F(OpenHole, RetentionGoesOnAfterTheRepair) {
  put_old_then_young();
  ASSERT_NO_FATAL_FAILURE(lead_damaged());
  set("retention.ms", "1000");
  EXPECT_TRUE(world.run_until([&] { return starts_at(Offset(keys)); }, 60_s));
}

TEST_F(OpenHole, RetentionGoesOnAfterATrimIfNoReplicaCanRepairIt) {
  for (int i = 0; i < 4; ++i) put_segment(kFew, old_ms);
  for (uint32_t i = 0; i < 3; ++i) ASSERT_NO_FATAL_FAILURE(spoil(i, ".log", 2));
  for (uint32_t i = 0; i < 3; ++i) world.restart(cluster.broker(i));
  ASSERT_NO_FATAL_FAILURE(await_leader());
  world.run_for(5_s);
  set("retention.ms", "3600000");
  world.run_for(20_s);
  EXPECT_TRUE(starts_at(Offset(kFew)));
  trim(2 * kFew);
  EXPECT_TRUE(world.run_until([&] { return starts_at(Offset(keys)); }, 60_s));
}

TEST_F(OpenHole, CompactionLeavesYoungRecordsAlone) {
  set("min.compaction.lag.ms", "3600000");
  put_old_then_young();
  ASSERT_NO_FATAL_FAILURE(lead_damaged());
  set("cleanup.policy", "compact");
  world.run_for(60_s);
  EXPECT_EQ(replica(damaged)->log().prefix_offset(), Offset(kFew));
}

TEST_F(OpenHole, AnEpochThatEndsInItAwaitsTheRepair) {
  const auto epoch = static_cast<int32_t>(replica(*leader())->epoch().value);
  put(kFew, young_ms);
  ASSERT_NO_FATAL_FAILURE(hand_over_to((damaged + 1) % 3));
  put_segment(kMany, young_ms, kLarge);
  put_segment(kFew, young_ms);
  ASSERT_NO_FATAL_FAILURE(lead_damaged(".log", 1));
  EXPECT_TRUE(replica(damaged)->epoch_end(epoch).awaits_repair);
  world.run_for(20_s);
  EXPECT_FALSE(replica(damaged)->epoch_end(epoch).awaits_repair);
  EXPECT_EQ(replica(damaged)->epoch_end(epoch).end, Offset(kFew));
}

TEST_F(OpenHole, ABrokerStartsIfItHidesTheTermOfThePrefix) {
  put(kFew, young_ms);
  flush();
  uint64_t position = 0;  // The second chunk begins here.
  for (const auto& [path, file] : world.disk(cluster.broker(damaged)).image().files())
    if (path.ends_with(".log") && path.contains(replica(damaged)->key().text()))
      position = file->size();
  put(3, young_ms);
  ASSERT_NO_FATAL_FAILURE(hand_over_to((damaged + 1) % 3));
  put(3, young_ms);
  flush();
  trim(10);
  put(3, young_ms);
  flush();
  ASSERT_NO_FATAL_FAILURE(restart_damaged(".log", 1, position));
  expect_every_replica_to_start_at(10);
  EXPECT_TRUE(replica(damaged)->log().holes().empty());
}

class OpenHoleOfAGrownPartition : public OpenHole {
 protected:
  OpenHoleOfAGrownPartition() : OpenHole(1) {}
};

TEST_F(OpenHoleOfAGrownPartition, TheFounderDoesNotBecomeTheOnlyVoterAgain) {
  const uint32_t founder = *leader();
  const uint32_t third = (damaged + 1) % 3;
  put(2 * kMany, young_ms, kLarge);
  move_to({founder, damaged, third});
  settle();
  put(3, young_ms);
  world.run_for(1_s);
  world.kill(cluster.broker(founder));
  world.run_for(5_s);
  ASSERT_NO_FATAL_FAILURE(await_leader());
  put_segment(kFew, young_ms);
  put(kFew, young_ms);
  flush();
  const int64_t start = keys;
  put(60, young_ms, kLarge);
  flush();
  move_to({damaged, third, founder});
  world.run_for(10_s);
  ASSERT_NO_FATAL_FAILURE(await_leader());
  put(1, young_ms);
  flush();
  ASSERT_NO_FATAL_FAILURE(hand_over_to(third));
  put(1, young_ms);
  flush();
  ASSERT_NO_FATAL_FAILURE(restart_damaged(".log", 1));
  ASSERT_NO_FATAL_FAILURE(await_leader());
  trim(start);
  world.run_for(20_s);
  ASSERT_NO_FATAL_FAILURE(hand_over_to(damaged));
  const LogView& view = replica(damaged)->group()->raft().log();
  ASSERT_EQ(view.configuration_at(view.prefix().index).voters.size(), 3U);
  world.restart(cluster.broker(founder));
  const auto alone = [&] {
    Partition* partition = replica(founder);
    return partition != nullptr && partition->group() != nullptr &&
           partition->group()->configuration().all_voters().size() == 1;
  };
  EXPECT_FALSE(world.run_until(alone, 30_s));
  EXPECT_EQ(replica(founder)->log().next_offset(), Offset(keys));
}

}  // namespace
}  // namespace taffrail::test
