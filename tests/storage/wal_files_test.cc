// Goal: no writer waits while a spare file of the write-ahead log is prepared, few files are filled
// with blank sectors, and a file that grew instead is as safe as any other. Method: stores with the
// product's sizes on the simulator's disk, which takes time; and tiny ones whose spare is held up.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/world/world.h"
#include "storage/support/test_world.h"
#include "storage/wal/files.h"
#include "storage/wal/stamps.h"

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
  // With these sizes four files are kept, so no checkpoint competes for the disk.
  StoreOptions options;
  options.wal_segment_bytes = 8_MiB;
  options.wal_small_segment_bytes = 16_MiB;
  with_timed_store(options, [](Task& task, Runtime& runtime, Store& store) {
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
    // A spare takes 84 ms to fill. A group that extends its file may wait for 1 MiB of it twice.
    EXPECT_LT(longest.ms(), 30);
  });
}

// The store's figures after 48 MB of committed batches, which were spread over `count` logs.
std::pair<WalStats, ByteCount> after_writing_to(int count, int idle_logs = 0) {
  std::pair<WalStats, ByteCount> result;
  with_timed_store({}, [&](Task& task, Runtime&, Store& store) {
    std::vector<Log*> logs;
    for (int i = 0; i < count; ++i) logs.push_back(*store.create_log(test_key(i)));
    for (int i = 0; i < idle_logs; ++i) ASSERT_TRUE(store.create_log(test_key(count + i)));
    for (size_t i = 0; i < 6000; ++i) {
      Log& log = *logs[i % logs.size()];
      ASSERT_TRUE(store.wal().wait_durable(task, append_batches(log, Term(1), 1, 8'000)));
      log.set_committed(log.last_index());
    }
    result = {store.wal().stats(), store.wal().files().spare_bytes()};
  });
  return result;
}

TEST(WalFiles, FewLogsTakeTurnsInTwoSmallFiles) {
  const auto [stats, spare_bytes] = after_writing_to(3);
  EXPECT_EQ(stats.segments_made, 3u);  // With the file of the start.
  EXPECT_GE(stats.segments_recycled, 4u);
  EXPECT_EQ(spare_bytes, 8_MiB);
}

TEST(WalFiles, ManyLogsGetLargerFiles) { EXPECT_GT(after_writing_to(100).second, 8_MiB); }

TEST(WalFiles, TheStatesOfManyIdleLogsAreSeldomCopiedForward) {
  constexpr uint64_t kIdle = 3000;
  // With two files of 8 MiB, each state would be written eight times.
  EXPECT_LT(after_writing_to(1, kIdle).first.frames, 6000 + 5 * kIdle);
}

TEST(WalFiles, AFileOfUncommittedEntriesIsNotCopiedForwardEarly) {
  with_timed_store({}, [](Task& task, Runtime&, Store& store) {
    Log& log = **store.create_log(test_key(0));
    for (int i = 0; i < 1300; ++i)
      ASSERT_TRUE(store.wal().wait_durable(task, append_batches(log, Term(1), 1, 16'000)));
    // The entries of the first file, which has 1 MiB, are copied. A file of 8 MiB holds about 500.
    EXPECT_EQ(store.wal().files().held().size(), 3u);
    EXPECT_LT(store.wal().stats().frames, 1500u);
  });
}

// How many groups 500 batches take, if five are in flight and each response brings the next one.
uint64_t groups_of_a_producer(size_t batch_bytes, bool is_steady = false) {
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
      if (is_steady) log.expect_no_successor();
    }
    groups = store.wal().stats().groups;
  });
  return groups;
}

TEST(WalGroups, FullBatchesInFlightShareOneSyncAndSmallOnesDoNotWait) {
  EXPECT_LE(groups_of_a_producer(16'000), 110u);
  EXPECT_GE(groups_of_a_producer(1'000), 190u);
}

TEST(WalGroups, NoGroupWaitsForASteadyProducer) {
  EXPECT_GE(groups_of_a_producer(16'000, /*is_steady=*/true), 190u);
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

StoreOptions growing_options() {
  StoreOptions options = tiny_options();
  options.wal_segment_bytes = 16_KiB;
  return options;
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
      ASSERT_TRUE(world.open(growing_options()));
      world.disk.stop_at = world.disk.steps + step;
      const LogIndex acknowledged = write_without_a_spare(world, kBatches);
      finished = acknowledged == LogIndex(kBatches);
      if (finished) {
        EXPECT_GT(world.store->wal().stats().growths, 4u);
      }
      world.crash(true);
      ASSERT_TRUE(world.open(growing_options()));
      ASSERT_TRUE(world.store->recovery().damage.empty()) << "step " << step << ", seed " << seed;
      const Log* log = world.store->find_log(test_key(0));
      ASSERT_GE(log == nullptr ? LogIndex(0) : log->last_index(), acknowledged);
      ASSERT_FALSE(log != nullptr && log->promise().possibly_longer());
    }
  }
}

TEST(WalFiles, ATruncatedFileIsDetectedAlsoBeyondItsCapacity) {
  const std::string path = wal_segment_path("shard-0", 1);
  for (uint64_t size = growing_options().wal_first_segment_bytes;; size += kWalBlock) {
    TestWorld world;
    ASSERT_TRUE(world.open(growing_options()));
    ASSERT_EQ(write_without_a_spare(world, 8), LogIndex(8));
    if (size >= world.store->wal().written().end.offset) break;
    world.crash(false);
    world.disk.overwrite(path, world.disk.contents(path).substr(0, size));
    ASSERT_TRUE(world.open(growing_options()));
    EXPECT_FALSE(world.store->recovery().damage.empty()) << "cut at " << size;
    EXPECT_TRUE(world.store->find_log(test_key(0))->promise().possibly_longer())
        << "cut at " << size;
  }
}

// A spare is filled slowly, so a crash often leaves it with zeros, which are otherwise damage.
TEST(WalFiles, AHalfFilledSpareCountsAsDamageOnlyIfTheClosingMarkMayBeLost) {
  for (const bool at_the_end : {false, true}) {
    TestWorld world;
    ASSERT_TRUE(world.open(ample()));
    Log& first = **world.store->create_log(test_key(0));
    Log& second = **world.store->create_log(test_key(1));
    world.pass(1_ms);
    const uint64_t entry_at = world.store->wal().written().end.offset + kWalBlock;
    for (Log* log : {&first, &second}) {
      append_batches(*log, Term(1), 1, 2000);
      world.pass(1_ms);
    }
    const uint64_t end = world.store->wal().written().end.offset;
    world.pass(600_ms);
    world.crash(false);
    const std::string spare = wal_segment_path("shard-0", 2);
    std::string bytes = world.disk.contents(spare);
    std::fill(bytes.begin() + kWalBlock, bytes.end(), '\0');
    world.disk.overwrite(spare, bytes);
    world.disk.spoil(wal_segment_path("shard-0", 1), at_the_end ? end + kWalContent : entry_at);
    ASSERT_TRUE(world.open(ample()));
    const std::vector<Damage>& damage = world.store->recovery().damage;
    EXPECT_EQ(std::ranges::count(damage, spare, &Damage::file), at_the_end ? 1 : 0);
    EXPECT_TRUE(world.store->find_log(test_key(0))->promise().possibly_longer());
    EXPECT_EQ(world.store->find_log(test_key(1))->promise().possibly_longer(), at_the_end);
  }
}

TEST(WalFiles, AFileStopsGrowingIfTheSpareNeverComes) {
  TestWorld world;
  ASSERT_TRUE(world.open(growing_options()));
  world.disk.held_suffix = "2.wal";
  world.disk.hold_segments = true;
  Log& log = **world.store->create_log(test_key(0));
  for (int i = 0; i < 40; ++i) {
    append_batches(log, Term(1), 1, 900);
    world.pass(1_ms);
  }
  EXPECT_LT(world.disk.contents(wal_segment_path("shard-0", 1)).size(), 24_KiB);
  world.disk.release_segments();
  world.pass(5_s);
  EXPECT_EQ(log.durable_index(), LogIndex(40));
}

// Writes and commits batches of many sizes, and finds the disk full twice. Returns the last index
// that was acknowledged.
LogIndex write_through_a_full_disk(TestWorld& world, int count) {
  Log& log = **world.store->create_log(test_key(0));
  for (int i = 0; i < count && !world.disk.stopped(); ++i) {
    const bool full = i % 20 >= 12 && i % 20 < 17;
    world.disk.free_bytes = !full ? UINT64_MAX : i < 20 ? 0 : 5000;
    const WalSequence last = append_batches(log, Term(1), 1, i % 9 == 8 ? 5000 : 300 + i % 4 * 400);
    if (full)
      world.pass(300_ms);
    else
      world.run([&world, last](Task& task) { (void)world.store->wal().wait_durable(task, last); });
    log.set_committed(log.durable_index());
  }
  return log.durable_index();
}

TEST(WalFiles, APowerCutAtAnyStepOfGrowingFillingAndReusingLosesNothing) {
  constexpr int kBatches = 40;
  WalStats reached;
  for (uint64_t variant = 0; variant < 4; ++variant) {
    StoreOptions options = growing_options();
    options.wal_small_segment_bytes = 4_KiB;
    options.wal_segments_kept = variant % 2 == 0 ? 1 : 3;
    LogIndex acknowledged(0);
    for (uint64_t step = 1; acknowledged < LogIndex(kBatches); ++step) {
      SCOPED_TRACE(testing::Message() << "variant " << variant << ", step " << step);
      ASSERT_LT(step, 2000u);
      TestWorld world(4 * step + variant);
      world.disk.copies_on_write = variant == 1;
      world.disk.write_unit = variant < 2 ? 512 : 4096;
      ASSERT_TRUE(world.open(options));
      world.disk.stop_at = world.disk.steps + step;
      acknowledged = write_through_a_full_disk(world, kBatches);
      ASSERT_FALSE(world.store->failed());
      reached.growths += world.store->wal().stats().growths;
      reached.segments_recycled += world.store->wal().stats().segments_recycled;
      reached.spare_waits += world.store->wal().stats().spare_waits;
      world.crash(true);
      world.disk.free_bytes = UINT64_MAX;
      ASSERT_TRUE(world.open(options));
      const std::vector<Damage>& damage = world.store->recovery().damage;
      ASSERT_TRUE(damage.empty()) << damage.front().text();
      const Log* log = world.store->find_log(test_key(0));
      ASSERT_GE(log == nullptr ? LogIndex(0) : log->last_index(), acknowledged);
      ASSERT_FALSE(log != nullptr && log->promise().possibly_longer());
    }
  }
  EXPECT_GT(reached.growths, 100u);
  EXPECT_GT(reached.segments_recycled, 100u);
  EXPECT_GT(reached.spare_waits, 10u);
}

}  // namespace
}  // namespace taffrail
