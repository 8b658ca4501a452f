// Goal: what a reader should know of a store, by example: what is durable when, what it costs, what
// a restart keeps. Method: a store with tiny segments on a disk that forgets.
#include <gtest/gtest.h>

#include <algorithm>

#include "storage/log/tail_cache.h"
#include "storage/support/test_world.h"
#include "storage/wal/files.h"

namespace taffrail {
namespace {

#define OK(...)                                                     \
  ({                                                                \
    auto&& ok_result = (__VA_ARGS__);                               \
    EXPECT_TRUE(ok_result.has_value()) << ok_result.error().text(); \
    *std::move(ok_result);                                          \
  })

TEST(Store, AnEmptyOneOpensAndOpensAgain) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_TRUE(world.store->recovery().fresh);
  world.close();
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_FALSE(world.store->recovery().fresh);
  EXPECT_TRUE(world.store->recovery().damage.empty());
}

TEST(Store, DurableEntriesSurviveAPowerCut) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = OK(world.store->create_log(test_key(0)));
    log->save_hard_state({Term(3), ReplicaId{BrokerId(2), Uuid{1, 1}}});
    append_batches(*log, Term(3), 5, 100);
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
    EXPECT_EQ(log->durable_index(), LogIndex(5));
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  Log* log = world.store->find_log(test_key(0));
  ASSERT_NE(log, nullptr);
  EXPECT_EQ(log->last(), (EntryId{LogIndex(5), Term(3)}));
  EXPECT_EQ(log->next_offset(), Offset(5));
  EXPECT_EQ(log->promise().hard_state().term, Term(3));
  EXPECT_EQ(log->promise().hard_state().vote, (ReplicaId{BrokerId(2), Uuid{1, 1}}));
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto entries = OK(log->read_entries(task, LogIndex(1), 1 << 20, 100));
    ASSERT_EQ(entries.size(), 5u);
    EXPECT_EQ(entries[4].payload, batch_entry(LogIndex(5), Term(3), Offset(4), 1, 100).payload);
  }));
}

StoreOptions tiny_wal(uint32_t segment_bytes) {
  StoreOptions options = tiny_options();
  options.wal_first_segment_bytes = options.wal_segment_bytes = segment_bytes;
  return options;
}

// What waits to leave the write-ahead log must not fill the disk, nor be read again because it has
// left memory.
TEST(Store, TheWriteAheadLogWaitsForSegmentsThatAreBehind) {
  TestWorld world;
  StoreOptions options = tiny_wal(16384);
  options.arena_bytes = 8400;
  ASSERT_TRUE(world.open(options));
  world.disk.hold_segments = true;
  Log* log = nullptr;
  ASSERT_TRUE(world.run([&](Task&) { log = OK(world.store->create_log(test_key(0))); }));
  const auto groups = [&](int count) {
    const Instant begin = world.runtime().now();
    EXPECT_TRUE(world.run([&](Task& task) {
      for (int i = 0; i < count; ++i) {
        ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 1, 1000)));
        log->set_committed(log->last_index());
      }
    }));
    return world.runtime().now() - begin;
  };
  EXPECT_EQ(groups(1), 0_ms);
  // Memory holds seven of them.
  EXPECT_GE(groups(20), 20_ms * 12);
  groups(70);
  ASSERT_GT(world.store->wal().files().held().size(), 5u);
  EXPECT_GE(groups(10), 200_ms * 10);
  world.disk.release_segments();
  world.pass(1_s);
  for (int i = 0; i < 30 && world.store->wal().files().held().size() > 4; ++i) {
    EXPECT_LE(groups(1), 20_ms);
    world.pass(1_s);
  }
  EXPECT_LE(world.store->wal().files().held().size(), 4u);
}

// A follower that catches up is given more at a time than a segment holds, and each turn of the
// oldest segment lets a group through: a disk was filled by a log of 1.2 GiB, which nothing could
// shorten then.
TEST(Store, AWriteAheadLogThatIsTooLongGrowsSlowly) {
  TestWorld world;
  StoreOptions options = tiny_wal(16384);
  options.wal_group_bytes_max = 1 << 20;
  ASSERT_TRUE(world.open(options));
  world.disk.hold_segments = true;
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = OK(world.store->create_log(test_key(0)));
    const Wal& wal = world.store->wal();
    const auto write = [&](int batches) {
      const Instant begin = world.runtime().now();
      EXPECT_TRUE(
          world.store->wal().wait_durable(task, append_batches(*log, Term(1), batches, 1000)));
      log->set_committed(log->last_index());
      return world.runtime().now() - begin;
    };
    while (wal.files().held().size() < 8) write(1);
    EXPECT_GE(write(300), 10_s) << "an eighth of a segment at a time";
    EXPECT_LE(write(1), 200_ms) << "and what is small goes as before";
  }));
  world.disk.release_segments();
  world.pass(1_s);
  EXPECT_LE(world.store->wal().files().held().size(), 5u)
      << "all that is too much goes, not one with each group";
}

// However much comes, there is a turn for the oldest segment of the write-ahead log.
TEST(Store, TheWriteAheadLogIsLetGoUnderLoad) {
  TestWorld world;
  StoreOptions options = tiny_wal(65536);
  options.wal_group_bytes_max = 65536;
  ASSERT_TRUE(world.open(options));
  size_t most = 0;
  ASSERT_TRUE(world.run([&](Task& task) {
    std::vector<Log*> logs;
    for (int i = 0; i < 3; ++i) logs.push_back(OK(world.store->create_log(test_key(i))));
    for (int i = 0; i < 900; ++i) {
      for (Log* log : logs) append_batches(*log, Term(1), 2, 1000);
      ASSERT_TRUE(world.store->wal().wait_durable(task, world.store->wal().last()));
      for (Log* log : logs) log->set_committed(log->last_index());
      most = std::max(most, world.store->wal().files().held().size());
    }
  }));
  // 83 were written.
  EXPECT_LE(most, 16u);
}

TEST(Store, OneAppendCostsOneWriteAndOneSync) {
  TestWorld world;
  StoreOptions options = tiny_options();
  options.wal_first_segment_bytes = 1 << 20;
  ASSERT_TRUE(world.open(options));
  world.pass(800_ms);  // The next segment is prepared by now.
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = OK(world.store->create_log(test_key(0)));
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
    const WalStats before = world.store->wal().stats();
    const uint64_t writes = world.disk.writes;
    const uint64_t syncs = world.disk.syncs;
    ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 1, 100)));
    EXPECT_EQ(world.store->wal().stats().writes, before.writes + 1);
    EXPECT_EQ(world.store->wal().stats().syncs, before.syncs + 1);
    EXPECT_EQ(world.disk.writes, writes + 1);
    EXPECT_EQ(world.disk.syncs, syncs + 1);
  }));
}

// Otherwise the rest of a block has to be read before it is written, and the group waits for that.
TEST(Store, AGroupEndsWhereABlockOfTheDiskDoes) {
  TestWorld world;
  world.disk.write_unit = 4096;
  ASSERT_TRUE(world.open(tiny_wal(64 << 10)));
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = OK(world.store->create_log(test_key(0)));
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
    for (int i = 0; i < 20; ++i) {
      ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 1, 100)));
      EXPECT_EQ(world.disk.last_write_end % 4096, 0u);
    }
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_wal(64 << 10)));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  EXPECT_EQ(world.store->find_log(test_key(0))->last_index(), LogIndex(20));
}

TEST(Store, AThousandAppendsThatArriveDuringASyncShareTheNextOne) {
  TestWorld world;
  StoreOptions options = tiny_options();
  options.wal_first_segment_bytes = 4 << 20;
  options.wal_group_bytes_max = 1 << 20;
  ASSERT_TRUE(world.open(options));
  ASSERT_TRUE(world.run([&](Task& task) {
    std::vector<Log*> logs;
    for (int i = 0; i < 100; ++i) logs.push_back(OK(world.store->create_log(test_key(i))));
    Wal& wal = world.store->wal();
    ASSERT_TRUE(wal.wait_durable(task, wal.last()));
    const uint64_t syncs = wal.stats().syncs;
    world.disk.hold_syncs = true;
    append_batches(*logs[0], Term(1), 1, 100);
    while (wal.stats().syncs == syncs) task.scheduler().yield(task);  // Until it is on its way.
    for (int i = 0; i < 1000; ++i)
      append_batches(*logs[static_cast<size_t>(i) % 100], Term(1), 1, 100);
    EXPECT_LT(wal.durable(), wal.last());
    world.disk.release_syncs();
    ASSERT_TRUE(wal.wait_durable(task, wal.last()));
    EXPECT_EQ(wal.stats().syncs, syncs + 2);
    EXPECT_EQ(wal.stats().writes, wal.stats().syncs);
  }));
}

TEST(Store, AnIdleOneWritesOneClosingMark) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = OK(world.store->create_log(test_key(0)));
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
  }));
  const uint64_t marks = world.store->wal().stats().marks;
  world.pass(10_s);
  EXPECT_EQ(world.store->wal().stats().marks, marks + 1);
  world.pass(100_s);
  EXPECT_EQ(world.store->wal().stats().marks, marks + 1);
}

TEST(Store, AFailedSyncIsFinalAndSaidOnce) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = OK(world.store->create_log(test_key(0)));
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
    world.disk.fail_syncs = 1;
    const WalSequence lost = append_batches(*log, Term(1), 1, 100);
    EXPECT_EQ(world.store->wal().wait_durable(task, lost).error().code, Errc::kIo);
    EXPECT_FALSE(world.stopped_because.empty());
    EXPECT_TRUE(world.store->failed());
    // The disk works again; the log does not believe it.
    EXPECT_EQ(
        world.store->wal().wait_durable(task, append_batches(*log, Term(1), 1, 100)).error().code,
        Errc::kIo);
    EXPECT_EQ(log->durable_index(), LogIndex(0));
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_EQ(world.store->find_log(test_key(0))->last_index(), LogIndex(0));
}

TEST(Store, TruncateAndAShorterAppendSurviveACrashAsTheyWere) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = OK(world.store->create_log(test_key(0)));
    append_batches(*log, Term(1), 8, 50);
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
    OK(log->truncate_from(LogIndex(4)));
    append_batches(*log, Term(2), 2, 50);
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = world.store->find_log(test_key(0));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  EXPECT_EQ(log->last(), (EntryId{LogIndex(5), Term(2)}));
  EXPECT_EQ(log->term_at(LogIndex(3)), Term(1));
  EXPECT_EQ(log->term_at(LogIndex(4)), Term(2));
  EXPECT_EQ(log->next_offset(), Offset(5));
}

TEST(Store, AnEpochWhoseEntriesAreCutIsForgotten) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  append_batches(*log, Term(1), 3, 50);
  append_batches(*log, Term(2), 2, 50);
  OK(log->truncate_from(LogIndex(4)));
  append_batches(*log, Term(3), 1, 50);
  EXPECT_EQ(log->epoch_end_offset(Term(2)), (std::pair(Term(1), Offset(3))));
}

TEST(Store, CommittedEntriesAreNeverTruncated) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  append_batches(*log, Term(1), 5, 50);
  log->set_committed(LogIndex(3));
  EXPECT_EQ(log->truncate_from(LogIndex(3)).error().code, Errc::kInvalid);
  EXPECT_EQ(log->last_index(), LogIndex(5));
  OK(log->truncate_from(LogIndex(4)));
  EXPECT_EQ(log->last_index(), LogIndex(3));
}

// Appends batches of `size` bytes that lie in `buffers`, `per_buffer` in each, as received ones do.
void append_parts_of(TestWorld& world, Log& log, const std::vector<Slice>& buffers,
                     size_t per_buffer, size_t size) {
  for (const Slice& buffer : buffers)
    for (size_t i = 0; i < per_buffer; ++i)
      ASSERT_TRUE(world.run([&](Task& task) {
        Entry entry = batch_entry(log.last_index() + 1, Term(1), log.next_offset(), 1, size);
        std::ranges::copy(entry.payload.view(), buffer.mutable_view().subspan(i * size).begin());
        entry.payload = buffer.sub(i * size, size);
        ASSERT_TRUE(world.store->wal().wait_durable(task, log.append({&entry, 1})));
      }));
}

TEST(Store, TheMemoryForRecentEntriesIncludesTheBuffersThatTheyKeepAlive) {
  const auto kept_alive = [](size_t per_buffer, size_t size) {
    TestWorld world;
    StoreOptions options = ample();
    options.arena_bytes = 300 << 10;
    EXPECT_TRUE(world.open(options));
    std::vector<Slice> buffers;
    for (int i = 0; i < 12; ++i) buffers.emplace_back(std::string(64 << 10, '\0'));
    append_parts_of(world, *world.store->create_log(test_key(0)).value(), buffers, per_buffer,
                    size);
    world.pass(1_s);
    return std::ranges::count_if(buffers, [](const Slice& buffer) { return !buffer.unique(); });
  };
  EXPECT_EQ(kept_alive(1, 100), 0) << "a small entry is copied";
  EXPECT_EQ(kept_alive(1, 5000), 4) << "a buffer counts in full";
  EXPECT_EQ(kept_alive(4, 5000), 4) << "a buffer counts once";
}

TEST(Store, CommittedEntriesMoveToSegmentsAndTheWriteAheadLogStaysSmall) {
  TestWorld world;
  const StoreOptions options = tiny_options();
  ASSERT_TRUE(world.open(options));
  Log* log = OK(world.store->create_log(test_key(0)));
  Log* quiet = OK(world.store->create_log(test_key(1)));
  append_batches(*quiet, Term(1), 1, 20);
  // Each group fills one sector.
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(world.run([&](Task& task) {
      ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 1, 292)));
      log->set_committed(log->last_index());
    }));
  }
  world.pass(1_s);
  EXPECT_LE(world.store->wal().files().held().size(), 3u);
  // Zeros are written once, not again for every segment that is begun.
  EXPECT_LE(world.store->wal().stats().segments_made, 6u);
  EXPECT_GT(world.store->wal().stats().segments_recycled, 10u);
  EXPECT_GT(log->segments().size(), 3u);
  EXPECT_LE(world.store->cache().size_bytes(), options.arena_bytes);
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto batches = OK(log->read_batches(task, Offset(0), log->next_offset(), 1 << 20));
    EXPECT_EQ(batches.size(), 200u);
    const auto entries = OK(quiet->read_entries(task, LogIndex(1), 1000, 10));
    EXPECT_EQ(entries.size(), 1u);
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(options));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  log = world.store->find_log(test_key(0));
  EXPECT_EQ(log->last_index(), LogIndex(200));
  EXPECT_EQ(world.store->find_log(test_key(1))->last_index(), LogIndex(1));
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto entries = OK(log->read_entries(task, LogIndex(1), 1 << 20, 1000));
    ASSERT_EQ(entries.size(), 200u);
    for (const Entry& entry : entries)
      EXPECT_EQ(entry.payload,
                batch_entry(entry.meta.index, Term(1), entry.meta.base_offset, 1, 292).payload);
  }));
}

// At once it would hold up every sync for as long as that takes, and whoever closes the file.
TEST(Store, ALargeFileIsFreedInSteps) {
  TestWorld world;
  StoreOptions options = tiny_options();
  options.wal_first_segment_bytes = options.wal_segment_bytes = 4 << 20;
  options.wal_group_bytes_max = 1 << 20;
  options.arena_bytes = 16 << 20;
  options.chunk_bytes = 256 << 10;
  options.segment_bytes = 5 << 20;
  ASSERT_TRUE(world.open(options));
  Log* log = nullptr;
  const std::string file = "/00000000000000000001.log";
  const auto is_there = [&] {
    const std::vector<std::string> paths = world.disk.paths();
    return std::ranges::any_of(paths, [&](const auto& path) { return path.ends_with(file); });
  };
  ASSERT_TRUE(world.run([&](Task& task) {
    log = OK(world.store->create_log(test_key(0)));
    for (int i = 0; i < 80; ++i) {
      ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 1, 100'000)));
      log->set_committed(log->last_index());
    }
    ASSERT_TRUE(world.store->checkpoint(task));
    ASSERT_GE(log->segments().size(), 2u);
    ASSERT_GT(log->segments().front().size_bytes, 4u << 20);
    ASSERT_TRUE(is_there());
    const SegmentInfo next = log->segments().at(1);
    ASSERT_TRUE(world.store->wal().wait_durable(
        task, OK(log->set_log_start(next.base_offset, next.first_index))));
  }));
  for (int i = 0; i < 100 && is_there(); ++i) world.pass(Duration::from_ms(1));
  ASSERT_FALSE(is_there());
  for (int i = 0; i < 2; ++i) {
    const uint64_t steps = world.disk.steps;
    world.pass(Duration::from_ms(11));
    EXPECT_GT(world.disk.steps, steps) << i;
  }
  // A crash in the middle of it leaves nothing that looks damaged.
  world.crash(true);
  ASSERT_TRUE(world.open(options));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  EXPECT_FALSE(is_there());
}

TEST(Store, AFileThatIsStillBeingSentKeepsNoOtherFromBeingFreed) {
  TestWorld world;
  StoreOptions options = tiny_options();
  options.wal_first_segment_bytes = options.wal_segment_bytes = 4 << 20;
  options.wal_group_bytes_max = 1 << 20;
  options.arena_bytes = 16 << 20;
  options.chunk_bytes = 256 << 10;
  options.segment_bytes = 2 << 20;
  ASSERT_TRUE(world.open(options));
  std::vector<std::weak_ptr<File>> files;
  LocatedBatches sent;
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = OK(world.store->create_log(test_key(0)));
    for (int i = 0; i < 80; ++i) {
      ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(1), 1, 100'000)));
      log->set_committed(log->last_index());
    }
    ASSERT_TRUE(world.store->checkpoint(task));
  }));
  world.crash(false);  // Batches in memory are not sent from their files.
  ASSERT_TRUE(world.open(options));
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = world.store->find_log(test_key(0));
    for (const size_t segment : {1U, 0U}) {
      sent = log->locate_batches(task, log->segments().at(segment).base_offset, log->next_offset(),
                                 1 << 20);
      files.push_back(sent.ranges.at(0).file);
    }
    const SegmentInfo third = log->segments().at(2);
    ASSERT_TRUE(world.store->wal().wait_durable(
        task, OK(log->set_log_start(third.base_offset, third.first_index))));
  }));
  world.pass(5_s);
  EXPECT_TRUE(files[0].expired());
  EXPECT_FALSE(files[1].expired());
  sent = {};
  world.pass(5_s);
  EXPECT_TRUE(files[1].expired());
}

TEST(Store, ReadBatchesKeepsItsPromises) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  const Entry three = batch_entry(LogIndex(1), Term(1), Offset(0), 3, 100);
  log->append(std::span(&three, 1));
  Entry noop;
  noop.meta = {
      .index = LogIndex(2), .term = Term(2), .kind = EntryKind::kNoop, .base_offset = Offset(3)};
  log->append(std::span(&noop, 1));
  append_batches(*log, Term(2), 4, 100);
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto count = [&](int64_t from, int64_t end, ByteCount max) {
      return OK(log->read_batches(task, Offset(from), Offset(end), max)).size();
    };
    EXPECT_EQ(count(0, 7, 10000), 5u);
    EXPECT_EQ(count(2, 7, 10000), 5u);  // The first batch begins before.
    EXPECT_EQ(count(3, 7, 10000), 4u);
    EXPECT_EQ(count(0, 7, 1), 1u);  // At least one.
    EXPECT_EQ(count(0, 7, 250), 2u);
    EXPECT_EQ(count(0, 2, 10000), 0u);  // No batch that reaches past the end.
    EXPECT_EQ(count(7, 7, 100), 0u);
    EXPECT_EQ(log->read_batches(task, Offset(8), Offset(9), 1).error().code, Errc::kOutOfRange);
    EXPECT_EQ(log->read_batches(task, Offset(-1), Offset(9), 1).error().code, Errc::kOutOfRange);
    EXPECT_EQ(log->epoch_end_offset(Term(1)), (std::pair(Term(1), Offset(3))));
    EXPECT_EQ(log->epoch_end_offset(Term(9)), (std::pair(Term(2), Offset(7))));
    EXPECT_EQ(log->epoch_end_offset(Term(0)), std::nullopt);
    const auto hit = OK(log->find_batch_by_time(task, 1004, Offset(7)));
    ASSERT_TRUE(hit.has_value());
    EXPECT_EQ(hit->meta.base_offset, Offset(4));
    EXPECT_FALSE(OK(log->find_batch_by_time(task, 1006, Offset(6))).has_value());
    EXPECT_FALSE(OK(log->find_batch_by_time(task, 5000, Offset(7))).has_value());
  }));
}

// DeleteRecords names any offset: where reading starts, an entry may have begun before.
TEST(Store, WhereReadingStartsWithinAnEntryTheLogBeginsWithAllOfIt) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  for (int i = 0; i < 12; ++i) {
    Entry entry;
    entry.meta = {.index = log->last_index() + 1,
                  .term = Term(1),
                  .kind = EntryKind::kBatch,
                  .base_offset = log->next_offset(),
                  .offset_count = 3};
    entry.payload = Slice(std::string_view(std::string(300, 'x')));
    log->append(std::span(&entry, 1));
  }
  log->set_committed(LogIndex(12));
  ASSERT_TRUE(world.run([&](Task& task) {
    // In a segment, and out of memory; only a synced one is vouched for.
    ASSERT_TRUE(world.store->checkpoint(task));
    const EntryMeta meta = OK(log->read_meta(task, LogIndex(5)));
    EXPECT_EQ(meta.base_offset, Offset(12));
    ASSERT_TRUE(world.store->wal().wait_durable(
        task, OK(log->set_log_start(Offset(14), LogIndex(5), meta.base_offset))));
  }));
  for (int again = 0; again < 2; ++again) {
    EXPECT_EQ(log->start_offset(), Offset(14));
    EXPECT_EQ(log->first_index(), LogIndex(5));
    EXPECT_EQ(log->last_index(), LogIndex(12));
    ASSERT_TRUE(world.run([&](Task& task) {
      EXPECT_EQ(OK(log->read_entries(task, LogIndex(5), 1 << 20, 100)).size(), 8u);
    }));
    world.crash(true);
    ASSERT_TRUE(world.open(tiny_options()));
    EXPECT_TRUE(world.store->recovery().damage.empty());
    log = world.store->find_log(test_key(0));
  }
}

TEST(Store, ANewLogStartUnlinksWholeSegmentsAndOnlyThose) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  append_batches(*log, Term(1), 60, 300);
  log->set_committed(LogIndex(60));
  ASSERT_TRUE(world.run([&](Task& task) { ASSERT_TRUE(world.store->checkpoint(task)); }));
  const auto before = log->segments();
  ASSERT_GT(before.size(), 3u);
  const LogIndex inside = before[2].first_index + 1;
  EXPECT_EQ(log->set_log_start(Offset(100), LogIndex(70)).error().code, Errc::kInvalid);
  OK(log->set_log_start(Offset(inside.value - 1), inside));
  world.pass(1_s);
  EXPECT_EQ(log->segments().size(), before.size() - 2);
  EXPECT_EQ(log->first_index(), inside);
  EXPECT_EQ(log->term_at(inside - 1), Term(1));
  EXPECT_EQ(log->term_at(inside - 2), std::nullopt);
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  log = world.store->find_log(test_key(0));
  EXPECT_EQ(log->first_index(), inside);
  EXPECT_EQ(log->start_offset(), Offset(inside.value - 1));
  EXPECT_EQ(log->segments().size(), before.size() - 2);
  ASSERT_TRUE(world.run([&](Task& task) {
    EXPECT_EQ(log->read_entries(task, inside - 1, 1, 1).error().code, Errc::kOutOfRange);
    EXPECT_EQ(OK(log->read_entries(task, inside, 1 << 20, 1000)).size(),
              static_cast<size_t>(61 - inside.value));
    // Everything may go.
    OK(log->set_log_start(log->next_offset(), log->last_index() + 1));
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  log = world.store->find_log(test_key(0));
  EXPECT_EQ(log->prefix(), (EntryId{LogIndex(60), Term(1)}));
  EXPECT_EQ(log->next_offset(), Offset(60));
  append_batches(*log, Term(2), 40, 300);
  log->set_committed(log->last_index());
  ASSERT_TRUE(world.run([&](Task& task) { ASSERT_TRUE(world.store->checkpoint(task)); }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  EXPECT_EQ(world.store->find_log(test_key(0))->last_index(), LogIndex(100));
}

// One committed batch at that time, in a chunk of its own if `chunk`.
void append_at(TestWorld& world, Log& log, int64_t time_ms, size_t size, bool chunk = true) {
  Entry entry = batch_entry(log.last_index() + 1, Term(1), log.next_offset(), 1, size);
  entry.meta.max_timestamp = time_ms;
  log.append(std::span(&entry, 1));
  log.set_committed(log.last_index());
  if (!chunk) return;
  ASSERT_TRUE(world.run([&](Task& task) { ASSERT_TRUE(world.store->checkpoint(task)); }));
}

TEST(Store, SegmentsEndByTheirSizeAndByTheirFirstRecordsTime) {
  TestWorld world;
  StoreOptions options = tiny_options();
  options.segment_bytes = 1 << 20;
  ASSERT_TRUE(world.open(options));
  Log* by_size = OK(world.store->create_log(test_key(0)));
  by_size->limit_segments(1000, INT64_MAX);
  for (int i = 0; i < 7; ++i) append_at(world, *by_size, 5, 300);
  const auto full = by_size->segments();
  ASSERT_EQ(full.size(), 3u);
  for (const SegmentInfo& segment : full) EXPECT_LE(segment.size_bytes, 1000u);

  Log* by_time = OK(world.store->create_log(test_key(1)));
  constexpr int64_t kHour = 3'600'000;
  by_time->limit_segments(1 << 20, kHour);
  for (const int64_t minutes : {0, 30, 59, 61, 90, 119, 122})
    append_at(world, *by_time, minutes * 60'000, 10);
  const auto old = by_time->segments();
  ASSERT_EQ(old.size(), 3u) << "though there was something new all the time";
  EXPECT_EQ(old[1].first_index, LogIndex(4));
  EXPECT_EQ(old[2].first_index, LogIndex(7));

  // What comes seldom does not lie in one chunk with what comes much later.
  Log* seldom = OK(world.store->create_log(test_key(2)));
  seldom->limit_segments(1 << 20, 8 * kHour);
  for (int i = 0; i < 6; ++i) append_at(world, *seldom, i * kHour / 2, 10, i == 5);
  int pieces = 0;
  seldom->for_pieces([&](const LogPiece&) { return ++pieces < 100; });
  EXPECT_EQ(pieces, 2) << "three half-hours each";
}

TEST(Store, AFullyDeletedLogLeavesNoFiles) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  for (int i = 0; i < 20; ++i) append_at(world, *log, 5, 300, i == 19);
  append_at(world, *log, 5, 300, false);  // In no segment yet.
  EXPECT_EQ(log->first_needed(Offset(21)), LogIndex(22));
  EXPECT_EQ(log->first_needed(Offset(20)), LogIndex(21));
  OK(log->set_log_start(Offset(21), LogIndex(22)));
  world.pass(1_s);
  EXPECT_TRUE(log->segments().empty());
  EXPECT_EQ(log->size_bytes(), 0u);
  for (int again = 0; again < 2; ++again) {
    for (const std::string& path : world.disk.paths()) EXPECT_FALSE(path.ends_with(".log")) << path;
    world.crash(true);
    ASSERT_TRUE(world.open(tiny_options()));
    EXPECT_TRUE(world.store->recovery().damage.empty());
    log = world.store->find_log(test_key(0));
    EXPECT_EQ(log->prefix(), (EntryId{LogIndex(21), Term(1)}));
    EXPECT_EQ(log->start_offset(), Offset(21));
  }
  for (int i = 0; i < 3; ++i) append_at(world, *log, 5, 300);
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  EXPECT_EQ(world.store->find_log(test_key(0))->next_offset(), Offset(24));
}

// Retention by size goes by that: what is gone must not take more with it.
TEST(Store, TheSizeOfALogIsThatOfWhatIsLeft) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  for (int i = 0; i < 10; ++i) append_at(world, *log, 5, 300, i < 9);
  EXPECT_EQ(log->size_bytes(), 3000u);
  for (int64_t gone = 1; gone <= 10; ++gone) {
    OK(log->set_log_start(Offset(gone), LogIndex(gone + 1)));
    EXPECT_EQ(log->size_bytes(), static_cast<ByteCount>(3000 - 300 * gone));
    ByteCount pieces = 0;
    log->for_pieces([&](const LogPiece& piece) {
      pieces += piece.size_bytes;
      return true;
    });
    EXPECT_EQ(pieces, log->size_bytes());
  }
}

TEST(Store, ASnapshotReplacesWhatItCoversOrEverything) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  append_batches(*log, Term(1), 10, 300);
  log->set_committed(LogIndex(6));
  Entry config;
  config.meta = {
      .index = LogIndex(4), .term = Term(1), .kind = EntryKind::kConfig, .base_offset = Offset(4)};
  config.payload = Slice("voters");
  ASSERT_TRUE(world.run([&](Task& task) {
    // Held: the log goes on behind it.
    ASSERT_TRUE(log->install_snapshot(task, {{LogIndex(7), Term(1)}, Offset(7), Slice("seven")},
                                      Offset(2), config));
    EXPECT_EQ(log->last_index(), LogIndex(10));
    EXPECT_EQ(log->first_index(), LogIndex(8));
    // Not held: it starts anew.
    ASSERT_TRUE(log->install_snapshot(task, {{LogIndex(30), Term(4)}, Offset(25), Slice("thirty")},
                                      Offset(12), config));
    EXPECT_EQ(log->last(), (EntryId{LogIndex(30), Term(4)}));
    EXPECT_EQ(log->next_offset(), Offset(25));
    // Older: ignored.
    ASSERT_TRUE(log->install_snapshot(task, {{LogIndex(9), Term(1)}, Offset(9), Slice("old")},
                                      Offset(2), config));
    append_batches(*log, Term(4), 2, 100);
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  log = world.store->find_log(test_key(0));
  EXPECT_EQ(log->prefix(), (EntryId{LogIndex(30), Term(4)}));
  EXPECT_EQ(log->last_index(), LogIndex(32));
  EXPECT_EQ(log->start_offset(), Offset(12));
  ASSERT_EQ(log->configs().size(), 1u);
  EXPECT_EQ(log->configs()[0].payload, Slice("voters"));
  ASSERT_TRUE(world.run(
      [&](Task& task) { EXPECT_EQ(OK(log->snapshot().read(task)).state, Slice("thirty")); }));
  // A snapshot that rots says so, and is not taken for none.
  world.disk.spoil("shard-0/logs/" + test_key(0).text() + "/snapshot", 50);
  ASSERT_TRUE(world.run(
      [&](Task& task) { EXPECT_EQ(log->snapshot().read(task).error().code, Errc::kCorrupt); }));
  // Nor is one that is gone simply not there: the log says that there is one.
  ASSERT_TRUE(world.run([&](Task& task) {
    OK(world.disk.remove(task, "shard-0/logs/" + test_key(0).text() + "/snapshot"));
    EXPECT_EQ(log->snapshot().read(task).error().code, Errc::kCorrupt);
  }));
}

TEST(Store, ARemovedLogStaysRemovedAndMayComeAgain) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  Log* log = OK(world.store->create_log(test_key(0)));
  EXPECT_EQ(world.store->create_log(test_key(0)).error().code, Errc::kExists);
  append_batches(*log, Term(1), 30, 300);
  log->set_committed(LogIndex(30));
  ASSERT_TRUE(world.run([&](Task& task) {
    ASSERT_TRUE(world.store->checkpoint(task));
    ASSERT_TRUE(world.store->remove_log(task, test_key(0)));
    EXPECT_EQ(world.store->remove_log(task, test_key(0)).error().code, Errc::kNotFound);
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_EQ(world.store->find_log(test_key(0)), nullptr);
  log = OK(world.store->create_log(test_key(0)));
  ASSERT_TRUE(world.run([&](Task& task) {
    ASSERT_TRUE(world.store->wal().wait_durable(task, append_batches(*log, Term(5), 2, 10)));
  }));
  world.crash(true);
  ASSERT_TRUE(world.open(tiny_options()));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  EXPECT_EQ(world.store->find_log(test_key(0))->last(), (EntryId{LogIndex(2), Term(5)}));
}

TEST(Store, AFullDiskDelaysSegmentsAndLosesNothing) {
  TestWorld world;
  StoreOptions options = tiny_options();
  options.wal_first_segment_bytes = 64 << 10;
  ASSERT_TRUE(world.open(options));
  Log* log = OK(world.store->create_log(test_key(0)));
  world.pass(100_ms);
  world.disk.free_bytes = 700;
  append_batches(*log, Term(1), 20, 300);
  log->set_committed(LogIndex(20));
  world.pass(3_s);
  EXPECT_FALSE(world.store->failed());
  world.disk.free_bytes = UINT64_MAX;
  world.pass(3_s);
  ASSERT_TRUE(world.run([&](Task& task) { ASSERT_TRUE(world.store->checkpoint(task)); }));
  world.crash(true);
  ASSERT_TRUE(world.open(options));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  log = world.store->find_log(test_key(0));
  ASSERT_TRUE(world.run([&](Task& task) {
    EXPECT_EQ(OK(log->read_entries(task, LogIndex(1), 1 << 20, 100)).size(), 20u);
  }));
}

TEST(Store, AFullDiskAtTheStartIsAnErrorAndNotADeadlock) {
  TestWorld world;
  world.disk.free_bytes = 1000;
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto opened = Store::open(task, world.runtime(), tiny_options());
    ASSERT_FALSE(opened.has_value());
    EXPECT_EQ(opened.error().code, Errc::kNoSpace);
  }));
  world.disk.free_bytes = UINT64_MAX;
  ASSERT_TRUE(world.open(tiny_options()));
}

TEST(Store, AnotherDisksFilesAreRefusedByName) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  world.close();
  StoreOptions options = tiny_options();
  options.owner.disk = Uuid{8, 8};
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto opened = Store::open(task, world.runtime(), options);
    ASSERT_FALSE(opened.has_value());
    EXPECT_EQ(opened.error().code, Errc::kCorrupt);
    EXPECT_NE(opened.error().message.find("belongs to disk"), std::string::npos);
  }));
}

TEST(Store, FailedAllocationsLeaveNoFiles) {
  TestWorld world;
  ASSERT_TRUE(world.open(tiny_options()));
  ASSERT_TRUE(world.store->create_log(test_key(0)));
  Log& log = *world.store->find_log(test_key(0));
  world.pass(2_s);
  world.disk.free_bytes = 0;
  const std::vector<std::string> before = world.disk.paths();
  for (int i = 0; i < 40; ++i) {
    append_batches(log, Term(1), 1, 500);
    world.pass(500_ms);
  }
  ASSERT_LT(log.durable_index(), log.last_index()) << "the writer waits for a segment";
  EXPECT_EQ(world.disk.paths(), before);
}

}  // namespace
}  // namespace taffrail
