// Goal: a file system without space, or one that is particular about space and names, delays a
// store and never ends it. Method: the disk of storage's tests with the habits of btrfs and NFS,
// and a simulated one that counts what is on it.
#include <gtest/gtest.h>

#include "sim/world/world.h"
#include "storage/store.h"
#include "storage/support/test_world.h"
#include "storage/wal/files.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

// btrfs, and XFS once a backup has shared the blocks.
TEST(FullDisk, CopyOnWriteOverwritesWaitForSpace) {
  TestWorld world;
  StoreOptions options = tiny_options();
  options.wal_first_segment_bytes = options.wal_segment_bytes = 64 << 10;
  ASSERT_TRUE(world.open(options));
  Log* log = *world.store->create_log(test_key(0));
  world.pass(1_s);
  world.disk.copies_on_write = true;
  world.disk.free_bytes = 700;
  const WalSequence last = append_batches(*log, Term(1), 3, 600);
  world.pass(3_s);
  EXPECT_EQ(world.stopped_because, "");
  ASSERT_FALSE(world.store->failed());
  EXPECT_LT(world.store->wal().durable(), last);
  EXPECT_TRUE(world.store->wal().disk_full());
  world.disk.free_bytes = UINT64_MAX;
  ASSERT_TRUE(world.run(
      [&](Task& task) { EXPECT_TRUE(world.store->wal().wait_durable(task, last).has_value()); }));
  world.pass(2_s);
  EXPECT_FALSE(world.store->wal().disk_full());
  world.crash(true);
  ASSERT_TRUE(world.open(options));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  EXPECT_EQ(world.store->find_log(test_key(0))->last_index(), LogIndex(3));
}

// What was never called durable may be lost at the end; that it cannot be written is no failure.
TEST(FullDisk, AStoreClosesInOrder) {
  TestWorld world;
  StoreOptions options = tiny_options();
  options.wal_first_segment_bytes = options.wal_segment_bytes = 16 << 10;
  ASSERT_TRUE(world.open(options));
  Log* log = *world.store->create_log(test_key(0));
  world.pass(1_s);
  world.disk.free_bytes = 0;
  for (int i = 0; i < 20; ++i) append_batches(*log, Term(1), 1, 3000);
  world.pass(2_s);
  ASSERT_FALSE(world.store->failed());
  const WalSequence durable = world.store->wal().durable();
  world.run([&](Task& task) {
    world.store->close(task);
    EXPECT_FALSE(world.store->failed());
  });
  EXPECT_EQ(world.stopped_because, "");
  world.crash(true);
  world.disk.free_bytes = UINT64_MAX;
  ASSERT_TRUE(world.open(options));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  EXPECT_GT(durable, WalSequence(1));
}

TEST(Store, ClosesALogsFilesBeforeTheyGo) {
  TestWorld world;
  world.disk.keeps_open_names = true;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = *world.store->create_log(test_key(0));
  ASSERT_TRUE(world.run([&](Task& task) {
    ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 20, 300)));
    log->set_committed(LogIndex(20));
    ASSERT_TRUE(world.store->checkpoint(task));
    ASSERT_FALSE(log->segments().empty());
    const Result<> removed = world.store->remove_log(task, test_key(0));
    EXPECT_TRUE(removed.has_value()) << removed.error().text();
  }));
}

// A start acts on what it reads: the files of a log that was deleted go. Where that was read
// from the page cache alone, and the start is cut short, the next one would find the log again, and
// its files gone.
TEST(Recovery, AStartSyncsFilesBeforeActingOnThem) {
  for (uint64_t cut = 1; cut < 40; ++cut) {
    TestWorld world(cut);
    ASSERT_TRUE(world.open(tiny_options()));
    Log* log = *world.store->create_log(test_key(0));
    ASSERT_TRUE(world.run([&](Task& task) {
      ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 20, 300)));
      log->set_committed(LogIndex(20));
      ASSERT_TRUE(world.store->checkpoint(task));
    }));
    // Killed between the write of the deletion and its sync.
    world.disk.stop_at = world.disk.steps + 2;
    world.run([&](Task& task) { (void)world.store->remove_log(task, test_key(0)); });
    ASSERT_TRUE(world.disk.stopped());
    world.crash(false);
    world.disk.stop_at = world.disk.steps + cut;
    (void)world.open(tiny_options());
    world.crash(true);
    ASSERT_TRUE(world.open(tiny_options()));
    EXPECT_TRUE(world.store->recovery().damage.empty())
        << "cut short at " << cut << ": " << world.store->recovery().damage.front().text();
  }
}

// The segment that a start writes grows as it has to. Its header says how long it became.
TEST(Recovery, ATruncatedRecoverySegmentIsDetected) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = *world.store->create_log(test_key(0));
  ASSERT_TRUE(world.run([&](Task& task) {
    ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 30, 300)));
  }));
  world.crash(false);
  ASSERT_TRUE(world.open(tiny_options()));
  world.crash(false);
  std::string newest;
  for (const std::string& path : world.disk.paths())
    if (path.ends_with(".wal")) newest = path;
  const std::string bytes = world.disk.contents(newest);
  ASSERT_GT(bytes.size(), 9000u);
  world.disk.overwrite(newest, bytes.substr(0, bytes.size() - kWalBlock));
  ASSERT_TRUE(world.open(tiny_options()));
  ASSERT_FALSE(world.store->recovery().damage.empty());
  EXPECT_NE(world.store->recovery().damage.front().text().find("truncated"), std::string::npos);
}

struct Machine {
  explicit Machine(uint64_t seed, uint64_t capacity) : world(seed, knobs(capacity)) {
    node = world.add_node();
    world.start(node);
  }
  static sim::Knobs knobs(uint64_t capacity) {
    sim::Knobs knobs;
    knobs.disk.capacity_bytes = capacity;
    return knobs;
  }
  static StoreOptions options() {
    StoreOptions options;
    options.owner = {Uuid{1, 2}, 0};
    options.wal_first_segment_bytes = 16_KiB;
    options.wal_segment_bytes = 256_KiB;
    options.chunk_bytes = 8_KiB;
    return options;
  }
  sim::SimDisk& disk() { return world.disk(node); }
  uint64_t free_bytes() {
    uint64_t free = 0;
    world.run_fiber(node,
                    [&](Task& task, Runtime& runtime) { free = runtime.disk().space(task)->free; });
    return free;
  }
  sim::World world;
  sim::NodeId node;
};

// Nobody writes, and the disk is as full as others have made it.
TEST(FullDisk, AnIdleStoreStopsWriting) {
  Machine machine(1, 1_GiB);
  machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
    auto store = Store::open(task, runtime, Machine::options());
    ASSERT_TRUE(store.has_value()) << store.error().text();
    machine.disk().limit_space(100'000);
    (void)runtime.sleep_for(task, 5_s);
    const uint64_t written = machine.disk().stats().written_bytes;
    const uint64_t free = runtime.disk().space(task)->free;
    (void)runtime.sleep_for(task, 20_s);
    EXPECT_LE(machine.disk().stats().written_bytes, written + 10'000);
    EXPECT_EQ(runtime.disk().space(task)->free, free);
    EXPECT_GE(free, 60_KiB) << "a quarter of a segment stays for others";
    (*store)->close(task);
  });
}

TEST(FullDisk, ASoleVoterWithADamagedEntryStarts) {
  Machine machine(1, 1_GiB);
  StoreOptions options = Machine::options();
  options.is_sole_voter = [](ByteView) { return true; };
  machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
    auto store = Store::open(task, runtime, options);
    ASSERT_TRUE(store.has_value()) << store.error().text();
    Log& log = **(*store)->create_log(test_key(0));
    log.promise_first_config(Slice("alone"));
    log.save_hard_state({Term(1), {}});
    ASSERT_TRUE((*store)->wal().wait_durable(task, append_batches(log, Term(1), 60, 1000)));
    const Log::Place place = *log.place_of(LogIndex(59));
    (void)runtime.sleep_for(task, 5_s);
    (*store)->close(task);
    store->reset();
    ASSERT_TRUE(machine.disk().rot_at(place.file, wal_advance(place.offset, 300), 1, 1,
                                      machine.world.stream(sim::StreamKind::kTest)));
    machine.disk().limit_space(0);
    store = Store::open(task, runtime, options);
    ASSERT_TRUE(store.has_value()) << store.error().text();
    EXPECT_EQ((*store)->find_log(test_key(0))->last_index(), LogIndex(60));
    EXPECT_EQ((*store)->find_log(test_key(0))->holes().size(), 1U);
    (*store)->close(task);
  });
}

// Where reading takes longer than a sync, each entry that is copied has a group of its own: a
// segment that goes is a segment that comes.
TEST(Store, SmallEntriesThatNobodyCommitsAreNotCopiedWithoutEnd) {
  sim::Knobs knobs;
  knobs.disk.read = {2_ms, 1_us};
  sim::World world(1, knobs);
  const sim::NodeId node = world.add_node();
  world.start(node);
  StoreOptions options = Machine::options();
  options.wal_segment_bytes = 16_KiB;
  options.wal_segments_kept = 1;
  options.arena_bytes = 0;
  EXPECT_TRUE(world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    auto store = Store::open(task, runtime, options);
    ASSERT_TRUE(store.has_value()) << store.error().text();
    Log* log = *(*store)->create_log(test_key(0));
    for (int i = 0; i < 100; ++i)
      ASSERT_TRUE((*store)->wal().wait_durable(task, append_batches(*log, Term(1), 1, 20)));
    (void)runtime.sleep_for(task, 5_s);
    const uint64_t written = world.disk(node).stats().written_bytes;
    (void)runtime.sleep_for(task, 5_s);
    EXPECT_EQ(world.disk(node).stats().written_bytes, written);
    (*store)->close(task);
  }));
}

// Segments of 64 MiB, and what is kept for a start beside them, would leave it no space at all.
TEST(FullDisk, ASmallDiskIsMostlyForRecords) {
  Machine machine(1, 64_MiB);
  StoreOptions options;
  options.owner = {Uuid{1, 2}, 0};
  options.segment_bytes = 4_MiB;
  EXPECT_TRUE(machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
    auto store = Store::open(task, runtime, options);
    ASSERT_TRUE(store.has_value()) << store.error().text();
    Log* log = *(*store)->create_log(test_key(0));
    constexpr int64_t kKept = 160;
    for (int64_t i = 1; i <= 1600; ++i) {
      const WalSequence sequence = append_batches(*log, Term(1), 1, 64 << 10);
      ASSERT_TRUE((*store)->wal().wait_durable(task, sequence).has_value());
      log->set_committed(LogIndex(i));
      const int64_t gone = std::max<int64_t>(i - kKept, 0);
      ASSERT_TRUE(log->set_log_start(Offset(gone), LogIndex(gone + 1)).has_value());
      ASSERT_FALSE((*store)->wal().disk_full()) << "after " << i << " of 64 KiB";
    }
    (*store)->close(task);
  }));
}

// The space that was kept for a start is there again for the next one, wherever a start is cut
// short.
TEST(FullDisk, EveryStartHasSpaceForRecovery) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    Machine machine(seed, 1_GiB);
    const StoreOptions options = Machine::options();
    LogIndex last;
    machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
      auto store = Store::open(task, runtime, options);
      ASSERT_TRUE(store.has_value()) << store.error().text();
      Log* log = *(*store)->create_log(test_key(0));
      const auto write = [&] {
        const WalSequence sequence = append_batches(*log, Term(1), 4, 2000);
        if (!(*store)->wal().wait_durable(task, sequence)) return;
        last = log->last_index();
        if (seed % 2 == 0) log->set_committed(last);
      };
      for (int i = 0; i < 60; ++i) write();
      (void)runtime.sleep_for(task, 2_s);
      machine.disk().limit_space(0);
      while (!(*store)->wal().disk_full()) write();
      (void)runtime.sleep_for(task, Duration::from_ms(static_cast<int64_t>(seed * 37)));
      (*store)->close(task);
    });
    machine.world.restart(machine.node);
    for (int i = 0; i < 5; ++i) {
      machine.world.spawn(machine.node, "start", [&](Task& task, Runtime& runtime) {
        auto store = Store::open(task, runtime, options);
        if (store) (*store)->close(task);
      });
      machine.world.run_for(Duration::from_ms(static_cast<int64_t>(1 + seed * 7 % 40)));
      if (seed % 3 == 0)
        machine.world.power_cut(machine.node);
      else
        machine.world.kill(machine.node);
      machine.world.restart(machine.node);
    }
    const bool opened = machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
      auto store = Store::open(task, runtime, options);
      ASSERT_TRUE(store.has_value()) << store.error().text();
      EXPECT_TRUE((*store)->recovery().damage.empty());
      Log* log = (*store)->find_log(test_key(0));
      ASSERT_NE(log, nullptr);
      EXPECT_GE(log->last_index(), last);
      (*store)->close(task);
    });
    ASSERT_TRUE(opened) << "seed " << seed << ": the store waits for space";
  }
}

// The reserve was given up and is made again while the log has a single small file. A whole file of
// entries may still arrive before the disk is found full.
TEST(FullDisk, TheReserveCoversTheRestOfASmallFile) {
  Machine machine(1, 1_GiB);
  StoreOptions options = Machine::options();
  options.wal_small_segment_bytes = 256_KiB;
  options.wal_segment_bytes = 1_MiB;
  LogIndex last;
  ASSERT_TRUE(machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
    auto store = Store::open(task, runtime, options);
    ASSERT_TRUE(store.has_value()) << store.error().text();
    Wal& wal = (*store)->wal();
    Log* log = *(*store)->create_log(test_key(0));
    while (wal.files().held().front()->number == 1) {
      ASSERT_TRUE(wal.wait_durable(task, append_batches(*log, Term(1), 1, 2000)));
      log->set_committed(log->last_index());
    }
    (void)runtime.sleep_for(task, 2_s);
    ASSERT_EQ(wal.files().held().size(), 1u);
    ASSERT_TRUE(wal.files().give_up_reserve(task, 1_GiB));
    wal.files().note_disk_full(fail(Errc::kNoSpace, "a deletion needed the reserve").error());
    (void)runtime.sleep_for(task, 2_s);
    ASSERT_FALSE(wal.disk_full());
    machine.disk().limit_space(0);
    while (!wal.disk_full())
      ASSERT_TRUE(wal.wait_durable(task, append_batches(*log, Term(1), 4, 2000)));
    last = log->last_index();
    (*store)->close(task);
  }));
  machine.world.restart(machine.node);
  EXPECT_TRUE(machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
    auto store = Store::open(task, runtime, options);
    ASSERT_TRUE(store.has_value()) << store.error().text();
    EXPECT_EQ((*store)->find_log(test_key(0))->last_index(), last);
    (*store)->close(task);
  })) << "the store waits for space";
}

// What release 6cfab6a leaves there: it kept no space, but as many zeros as fitted.
TEST(FullDisk, AStartReclaimsAHalfZeroedSegment) {
  Machine machine(1, 1_GiB);
  machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
    auto store = Store::open(task, runtime, Machine::options());
    ASSERT_TRUE(store.has_value()) << store.error().text();
    Log* log = *(*store)->create_log(test_key(0));
    ASSERT_TRUE((*store)->wal().wait_durable(task, append_batches(*log, Term(1), 10, 2000)));
    const uint64_t next = (*store)->wal().files().current().number + 10;
    (*store)->close(task);
    Disk& disk = runtime.disk();
    (void)disk.remove(task, "shard-0/wal/reserve");
    const auto half = disk.open(task, wal_segment_path("shard-0", next), OpenMode::kCreate);
    ASSERT_TRUE(half.has_value());
    ASSERT_TRUE((*half)->write_at(task, 0, as_bytes(std::string(100'000, '\0'))).has_value());
    machine.disk().limit_space(0);
  });
  machine.world.kill(machine.node);
  machine.world.restart(machine.node);
  EXPECT_TRUE(machine.world.run_fiber(machine.node, [&](Task& task, Runtime& runtime) {
    auto store = Store::open(task, runtime, Machine::options());
    ASSERT_TRUE(store.has_value()) << store.error().text();
    EXPECT_TRUE((*store)->recovery().damage.empty());
    EXPECT_EQ((*store)->find_log(test_key(0))->last_index(), LogIndex(10));
    (*store)->close(task);
  }));
}

}  // namespace
}  // namespace taffrail
