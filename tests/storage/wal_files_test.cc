// Goal: no writer waits while a spare file of the write-ahead log is prepared, few files are filled
// with blank sectors, and a file that grew instead is as safe as any other. Method: stores with the
// product's sizes on the simulator's disk, which takes time; and tiny ones whose spare is held up.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/world/world.h"
#include "storage/support/test_world.h"
#include "storage/wal_stamps.h"

namespace taffrail {
namespace {

// A new store on a disk that writes 100 MB a second and syncs in 1 ms.
void with_timed_store(const StoreOptions& options,
                      const std::function<void(Task&, Runtime&, Store&)>& body) {
  sim::Knobs knobs;
  knobs.disk.bytes_per_second = 100'000'000;
  knobs.disk.sync = {1_ms, {}};
  sim::World world(1, knobs);
  const auto node = world.add_node();
  world.start(node);
  const auto run = [&](Task& task, Runtime& runtime) {
    const auto store = Store::open(task, runtime, options);
    ASSERT_TRUE(store.has_value());
    body(task, runtime, **store);
    (*store)->close(task);
  };
  EXPECT_TRUE(world.run_fiber(node, run, 600_s));
}

TEST(WalFiles, NoWriterWaitsWhileASpareIsPrepared) {
  with_timed_store({}, [](Task& task, Runtime& runtime, Store& store) {
    Log& log = **store.create_log(test_key(0));
    Duration longest;
    for (int i = 0; i < 1500; ++i) {
      const Instant began = runtime.now();
      ASSERT_TRUE(store.wal().wait_durable(task, append_batches(log, Term(1), 1, 16'000)));
      longest = std::max(longest, runtime.now() - began);
    }
    EXPECT_GT(store.wal().stats().segments_made, 3u);
    EXPECT_GT(store.wal().stats().growths, 0u);
    EXPECT_EQ(store.wal().stats().spare_waits, 0u);
    // The smallest spare takes 84 ms to fill.
    EXPECT_LT(longest.ms(), 20);
  });
}

// The store's figures after 48 MB of committed batches, which were spread over `count` logs.
std::pair<WalStats, ByteCount> after_writing_to(int count) {
  std::pair<WalStats, ByteCount> result;
  with_timed_store({}, [&](Task& task, Runtime&, Store& store) {
    std::vector<Log*> logs;
    for (int i = 0; i < count; ++i) logs.push_back(*store.create_log(test_key(i)));
    for (size_t i = 0; i < 6000; ++i) {
      Log& log = *logs[i % logs.size()];
      ASSERT_TRUE(store.wal().wait_durable(task, append_batches(log, Term(1), 1, 8'000)));
      log.set_committed(log.last_index());
    }
    result = {store.wal().stats(), store.wal().spare_bytes()};
  });
  return result;
}

TEST(WalFiles, FewLogsTakeTurnsInTwoSmallFiles) {
  const auto [stats, spare_bytes] = after_writing_to(3);
  EXPECT_EQ(stats.segments_made, 3u);  // With the file of the start.
  EXPECT_GE(stats.segments_recycled, 4u);
  EXPECT_EQ(spare_bytes, 8_MiB);
}

TEST(WalFiles, ManyLogsGetLargerFiles) { EXPECT_GE(after_writing_to(100).second, 32_MiB); }

// How many groups 500 batches take, if five are in flight and each response brings the next one.
uint64_t groups_of_a_producer(size_t batch_bytes) {
  uint64_t groups = 0;
  with_timed_store({}, [&](Task& task, Runtime& runtime, Store& store) {
    Log& log = **store.create_log(test_key(0));
    std::deque<WalSequence> in_flight;
    for (int i = 0; i < 500; ++i) {
      if (in_flight.size() == 5) {
        ASSERT_TRUE(store.wal().wait_durable(task, in_flight.front()));
        in_flight.pop_front();
      }
      ASSERT_TRUE(runtime.sleep_for(task, 50_us));
      in_flight.push_back(append_batches(log, Term(1), 1, batch_bytes));
    }
    groups = store.wal().stats().groups;
  });
  return groups;
}

TEST(WalGroups, FullBatchesInFlightShareOneSyncAndSmallOnesDoNotWait) {
  EXPECT_LE(groups_of_a_producer(16'000), 110u);
  EXPECT_GE(groups_of_a_producer(1'000), 190u);
}

TEST(WalGroups, ALoneWriterDoesNotWaitForOthers) {
  with_timed_store({}, [](Task& task, Runtime& runtime, Store& store) {
    Log& log = **store.create_log(test_key(0));
    const auto time_of = [&](int batches) {
      const Instant began = runtime.now();
      EXPECT_TRUE(store.wal().wait_durable(task, append_batches(log, Term(1), batches, 5'000)));
      return runtime.now() - began;
    };
    ASSERT_TRUE(runtime.sleep_for(task, 2_s));  // The spare is ready by then.
    (void)time_of(5);
    EXPECT_GT(time_of(1), 1'500_us);
    for (int i = 0; i < 50; ++i) EXPECT_LT(time_of(1), 1'400_us);
  });
}

// Writes `count` batches in groups of their own, while the second file cannot be written. Returns
// the last index that was acknowledged.
LogIndex write_without_a_spare(TestWorld& world, int count) {
  world.disk.held_suffix = "2.wal";
  world.disk.hold_segments = true;
  LogIndex acknowledged(0);
  world.run([&](Task& task) {
    Log& log = **world.store->create_log(test_key(0));
    for (int i = 0; i < count; ++i) {
      ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(log, Term(1), 1, 900)));
      acknowledged = log.last_index();
    }
  });
  world.disk.hold_segments = false;
  return acknowledged;
}

TEST(WalFiles, APowerCutWhileAFileGrowsLeavesNoDamageAndNoDoubt) {
  constexpr int kBatches = 8;
  bool finished = false;
  for (uint64_t step = 1; !finished; ++step) {
    ASSERT_LT(step, 200u);
    for (uint64_t seed = 1; seed <= 8; ++seed) {
      TestWorld world(seed);
      ASSERT_TRUE(world.open(tiny_options()));
      world.disk.stop_at = world.disk.steps + step;
      const LogIndex acknowledged = write_without_a_spare(world, kBatches);
      finished = acknowledged == LogIndex(kBatches);
      if (finished) {
        EXPECT_GT(world.store->wal().stats().growths, 4u);
      }
      world.crash(true);
      ASSERT_TRUE(world.open(tiny_options()));
      ASSERT_TRUE(world.store->recovery().damage.empty()) << "step " << step << ", seed " << seed;
      const Log* log = world.store->find_log(test_key(0));
      ASSERT_GE(log == nullptr ? LogIndex(0) : log->last_index(), acknowledged);
      ASSERT_FALSE(log != nullptr && log->possibly_longer());
    }
  }
}

TEST(WalFiles, ATruncatedFileIsDetectedAlsoBeyondItsCapacity) {
  const std::string path = wal_segment_path("shard-0", 1);
  for (uint64_t size = tiny_options().wal_first_segment_bytes;; size += kWalBlock) {
    TestWorld world;
    ASSERT_TRUE(world.open(tiny_options()));
    ASSERT_EQ(write_without_a_spare(world, 8), LogIndex(8));
    if (size >= world.store->wal().written().end.offset) break;
    world.crash(false);
    world.disk.overwrite(path, world.disk.contents(path).substr(0, size));
    ASSERT_TRUE(world.open(tiny_options()));
    EXPECT_FALSE(world.store->recovery().damage.empty()) << "cut at " << size;
    EXPECT_TRUE(world.store->find_log(test_key(0))->possibly_longer()) << "cut at " << size;
  }
}

}  // namespace
}  // namespace taffrail
