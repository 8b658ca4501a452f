// Goal: long runs are written once, stay for as long as anything names them, and go afterwards
// (I-S14 to I-S16). Method: a store with tiny data files on a disk that counts, and that tests
// spoil. Crashes at every step are recovery_prop.cc's.
#include <gmock/gmock.h>

#include "record/builder.h"
#include "storage/recovery/inspect.h"
#include "storage/support/test_world.h"
#include "storage/wal/scan.h"

namespace taffrail {
namespace {

class DataFilesTest : public testing::Test {
 protected:
  static constexpr size_t kBatch = 10'000;

  DataFilesTest() {
    options.data_file_bytes = 40'000;
    options.wal_segment_bytes = options.wal_first_segment_bytes = 256_KiB;
    options.chunk_bytes = options.segment_bytes = 2 * kBatch;
  }
  void start() {
    ASSERT_TRUE(world.open(options));
    world.store->allow_data_files();
    for (const int n : {0, 1}) (void)world.store->create_log(test_key(n));
    world.pass(2_s);
  }
  void restart() {
    world.crash(/*power_cut=*/true);
    start();
  }
  Log& log(int n = 0) { return *world.store->find_log(test_key(n)); }
  /// Each round is one group with a batch for each of the first `logs`.
  void write(int rounds, int logs = 1, bool commit = true) {
    for (int round = 0; round < rounds; ++round) {
      for (int n = 0; n < logs; ++n) append_batches(log(n), Term(1), 1, kBatch);
      world.pass(1_ms);
      for (int n = 0; n < logs && commit; ++n) log(n).set_committed(log(n).last_index());
    }
    if (commit) world.run([&](Task& task) { EXPECT_TRUE(world.store->checkpoint(task)); });
  }
  void expire(int n = 0) {
    ASSERT_TRUE(log(n).set_log_start(log(n).next_offset(), log(n).last_index() + 1));
  }
  /// How many entries read as they were written.
  int readable(int n = 0) {
    int count = 0;
    world.run([&](Task& task) {
      for (LogIndex i = log(n).first_index(); i <= log(n).last_index(); ++i)
        if (const auto read = log(n).read_entries(task, i, 1, 1)) {
          EXPECT_TRUE(read->front().payload == payload_of(i.value));
          ++count;
        }
    });
    return count;
  }
  static Slice payload_of(int64_t index) {
    return batch_entry(LogIndex(index), Term(1), {}, 1, kBatch).payload;
  }
  std::vector<std::string> files(std::string_view part = "/data/") {
    std::vector<std::string> found = world.disk.paths();
    std::erase_if(found, [&](const std::string& path) { return !path.contains(part); });
    return found;
  }
  LocatedBatches locate(ByteCount max = kBatch) {
    LocatedBatches found;
    world.run([&](Task& task) {
      found = log().locate_batches(task, Offset(0), log().next_offset(), max);
    });
    return found;
  }
  Slice bytes_in(const FileRange& range) {
    return Slice::make(range.size, [&](MutableBytes into) {
      world.run([&](Task& task) {
        EXPECT_EQ(range.file->read_at(task, range.position, into).value_or(0), range.size);
      });
    });
  }

  InspectReport inspect(const std::string& path) {
    InspectReport report;
    world.run([&](Task& task) { report = inspect_file(task, world.disk, path, 100).value(); });
    return report;
  }

  TestWorld world;
  StoreOptions options = with_tiny_data_files(ample());
};

TEST_F(DataFilesTest, AGroupOfLongRunsCostsTwoWritesAndTwoSyncs) {
  options.data_file_bytes = 1_MiB;
  start();
  write(1);
  world.disk.writes = world.disk.syncs = 0;
  write(1, 2, /*commit=*/false);
  EXPECT_EQ(world.disk.writes, 2u);
  EXPECT_EQ(world.disk.syncs, 2u);
  append_batches(log(), Term(1), 1, 150);
  world.pass(1_ms);
  EXPECT_EQ(world.disk.syncs, 3u) << "a small group stays in the write-ahead log";
}

TEST_F(DataFilesTest, BatchesAreWrittenOnce) {
  start();
  world.disk.written_bytes = 0;
  write(20, 2);
  EXPECT_LT(world.disk.written_bytes, 40 * kBatch * 5 / 4);
  restart();
  EXPECT_EQ(readable(0) + readable(1), 40);
  EXPECT_THAT(world.store->recovery().damage, testing::IsEmpty());
}

TEST_F(DataFilesTest, FewReferencesReachASegmentOnceTheStoreIsIdleOrScrubbed) {
  options.data_file_bytes = options.segment_bytes = 1_MiB;
  start();
  write(1);
  for (const bool scrubbed : {false, true}) {
    write(6, 1, /*commit=*/false);
    log().set_committed(log().last_index());
    world.pass(1_ms);
    EXPECT_EQ(log().segments().back().next_index, log().last_index() - 5);
    if (scrubbed) world.run([&](Task& task) { EXPECT_TRUE(log().scrub(task, {}, 1)); });
    world.pass(scrubbed ? 1_ms : 2_s);
    EXPECT_EQ(log().segments().back().next_index, log().last_index() + 1);
  }
}

TEST_F(DataFilesTest, WithoutHolesOrSpaceRunsStayInTheWriteAheadLog) {
  start();
  world.disk.free_bytes = 400_KiB;
  write(2);
  world.disk.free_bytes = UINT64_MAX;
  world.disk.has_holes = false;
  world.pass(1_s);
  write(2);
  EXPECT_THAT(files(), testing::IsEmpty());
  restart();
  EXPECT_EQ(readable(), 4);
}

TEST_F(DataFilesTest, ADiskThatFillsDuringARunLosesNothing) {
  start();
  write(3, 1, /*commit=*/false);
  world.disk.free_bytes = 1000;
  write(2, 1, /*commit=*/false);
  EXPECT_EQ(log().durable_index(), LogIndex(5));
  world.disk.free_bytes = UINT64_MAX;
  restart();
  EXPECT_EQ(readable(), 5);
}

TEST_F(DataFilesTest, AFailedSyncAcknowledgesNothing) {
  start();
  world.disk.fail_syncs = 1;
  write(1, 1, /*commit=*/false);
  EXPECT_EQ(log().durable_index(), LogIndex(0));
  EXPECT_THAT(world.stopped_because, testing::HasSubstr(".data"));
}

TEST_F(DataFilesTest, DeadFilesAreUsedAgainOrRemoved) {
  start();
  write(8);
  world.pass(5_s / 2);
  expire();
  world.pass(300_ms);
  write(4);
  EXPECT_EQ(files().size(), 2u);
  world.pass(10_s);
  EXPECT_EQ(files().size(), 1u);
  EXPECT_EQ(readable(), 4);
  world.run([&](Task& task) { EXPECT_TRUE(world.store->remove_log(task, test_key(0))); });
  world.pass(10_s);
  EXPECT_THAT(files(), testing::IsEmpty());
}

TEST_F(DataFilesTest, DeadRunsBetweenLiveOnesBecomeHoles) {
  start();
  write(8, 2);
  world.pass(10_s);
  EXPECT_EQ(world.disk.punched_bytes, 0u);
  expire(0);
  world.pass(10_s);
  EXPECT_EQ(world.disk.punched_bytes, 8 * 8_KiB);
  restart();
  EXPECT_EQ(readable(1), 8);
}

TEST_F(DataFilesTest, HolesComeEarlyOnADiskThatIsNearlyFull) {
  options.holes_after = 10_min;
  start();
  write(8, 2);
  expire(0);
  world.pass(10_s);
  EXPECT_EQ(world.disk.punched_bytes, 0u);
  world.disk.total_bytes = 1_GiB;
  world.disk.free_bytes = 100_MiB;
  world.pass(10_s);
  EXPECT_EQ(world.disk.punched_bytes, 8 * 8_KiB);
  EXPECT_EQ(readable(1), 8);
}

TEST_F(DataFilesTest, AHoleThatIsRefusedForASocketIsMadeLater) {
  start();
  write(8, 2);
  world.disk.holes_busy = true;
  expire(0);
  world.pass(10_s);
  EXPECT_FALSE(world.store->failed());
  world.disk.holes_busy = false;
  world.pass(10_s);
  EXPECT_EQ(world.disk.punched_bytes, 8 * 8_KiB);
}

TEST_F(DataFilesTest, UncommittedEntriesKeepTheirFileUntilTheirCutIsDurable) {
  start();
  write(4, 1, /*commit=*/false);
  world.pass(10_s);
  ASSERT_EQ(readable(), 4);
  world.disk.hold_syncs = true;
  ASSERT_TRUE(log().truncate_from(LogIndex(1)));
  world.pass(10_s);
  EXPECT_EQ(files().size(), 1u);
  world.disk.release_syncs();
  world.pass(10_s);
  EXPECT_THAT(files(), testing::IsEmpty());
}

TEST_F(DataFilesTest, AFileWithAnotherLinkStaysAsItIs) {
  start();
  write(2, 2);
  const std::string before = world.disk.contents(files()[0]);
  world.run([&](Task& task) { EXPECT_TRUE(world.disk.link(task, files()[0], "other")); });
  expire(0);
  world.pass(10_s);
  expire(1);
  world.pass(300_ms);
  write(1);
  world.pass(10_s);
  EXPECT_EQ(files().size(), 1u);
  EXPECT_TRUE(world.disk.contents("other") == before);
}

TEST_F(DataFilesTest, DamagedCutAndMissingFilesAreHoles) {
  start();
  write(16);
  const std::vector<std::string> all = files();
  world.disk.spoil(all[0], 100);
  world.disk.overwrite(all[1], world.disk.contents(all[1]).substr(0, 24_KiB));
  world.run([&](Task& task) {
    EXPECT_TRUE(world.disk.remove(task, all[2]) && world.disk.sync_directory(task, "shard-0/data"));
  });
  restart();
  ASSERT_EQ(world.store->recovery().damage.size(), 1u);
  EXPECT_EQ(world.store->recovery().damage[0].file, all[2]);
  EXPECT_EQ(log().holes().size(), 2u);
  EXPECT_EQ(readable(), 9);
  EXPECT_EQ(log().holes().size(), 4u);
  EXPECT_FALSE(log().promise().possibly_longer());
}

TEST_F(DataFilesTest, DamageBehindTheSegmentsEndsTheLogAndKeepsTheBytes) {
  world.disk.has_links = false;
  start();
  write(3, 1, /*commit=*/false);
  world.crash(/*power_cut=*/true);  // This may undo the allocation of the file's unused end.
  world.disk.spoil(files()[0], 13_KiB);
  const std::string before = world.disk.contents(files()[0]);
  start();
  EXPECT_EQ(log().last_index(), LogIndex(1));
  EXPECT_TRUE(log().promise().possibly_longer());
  world.pass(10_s);
  ASSERT_EQ(files("/damaged/").size(), 1u);
  EXPECT_TRUE(world.disk.contents(files("/damaged/")[0]) == before);
}

TEST_F(DataFilesTest, ADamagedCommittedEntryBecomesAHoleAndStopsNothing) {
  start();
  write(1, 1, /*commit=*/false);
  log().set_committed(LogIndex(1));
  world.disk.spoil(files()[0], 100);
  EXPECT_EQ(readable(), 0);
  world.pass(1_ms);
  EXPECT_EQ(readable(), 0);
  EXPECT_EQ(log().holes().size(), 1u);
  EXPECT_FALSE(world.store->failed());
}

TEST_F(DataFilesTest, TheReadThatMeetsDamageReturnsTheEntriesBeforeIt) {
  options.chunk_bytes = options.segment_bytes = 1_MiB;
  start();
  write(3, 1, /*commit=*/false);
  log().set_committed(LogIndex(3));
  world.disk.spoil(files()[0], 13_KiB);
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto intact = log().read_entries(task, LogIndex(1), 1_MiB, 3);
    ASSERT_TRUE(intact) << intact.error().text();
    ASSERT_EQ(intact->size(), 1u);
    EXPECT_TRUE(intact->front().payload == payload_of(1));
    const auto damaged = log().read_entries(task, LogIndex(2), 1_MiB, 2);
    ASSERT_FALSE(damaged);
    EXPECT_EQ(damaged.error().code, Errc::kCorrupt);
  }));
}

TEST_F(DataFilesTest, ASegmentThatDoesNotReadKeepsItsFiles) {
  options.segment_bytes = 1_MiB;
  start();
  write(4);
  write(1, 2);
  expire(1);
  world.pass(1_s);
  world.disk.unreadable = files(".log")[0];
  restart();
  world.pass(10_s);
  EXPECT_EQ(readable(), 0);
  world.disk.unreadable.clear();
  restart();
  EXPECT_EQ(readable(), 5);
}

TEST_F(DataFilesTest, LocatedBatchesOutliveTheirDeletion) {
  start();
  write(4);
  EXPECT_TRUE(locate(kBatch - 1).ranges.empty());
  LocatedBatches found = locate(kBatch + 1);
  ASSERT_EQ(found.ranges.size(), 1u);
  EXPECT_EQ(found.next_offset, Offset(1));
  expire();
  world.pass(10_s);
  EXPECT_TRUE(bytes_in(found.ranges[0]) == payload_of(1));
  found = {};
  world.pass(10_s);
  EXPECT_THAT(files(), testing::IsEmpty());
}

TEST_F(DataFilesTest, AFileThatWasSentFromIsNotUsedAgain) {
  start();
  write(4);
  ASSERT_FALSE(locate().ranges.empty());
  expire();
  world.pass(300_ms);
  write(1);
  ASSERT_EQ(files().size(), 1u);
  EXPECT_FALSE(world.disk.contents(files()[0]).contains(as_text(payload_of(4))));
}

TEST_F(DataFilesTest, AChunkIsVerifiedBeforeItIsSentAndAgainLater) {
  start();
  write(4);
  ASSERT_FALSE(locate().ranges.empty());
  world.disk.unreadable = files()[0];
  EXPECT_FALSE(locate().ranges.empty()) << "it is not read a second time";
  world.pass(options.verified_for);
  EXPECT_TRUE(locate().ranges.empty());
}

TEST_F(DataFilesTest, InspectListsTheRuns) {
  start();
  write(1, 2);
  const InspectReport report = inspect(files()[0]);
  ASSERT_EQ(report.rows.size(), 2u);
  EXPECT_EQ(report.rows[1].log, test_key(1));
  EXPECT_EQ(report.rows[1].position, 64 + 10'048u + 64);
  EXPECT_EQ(report.rows[1].size_bytes, kBatch);
}

TEST_F(DataFilesTest, InspectShowsAnEntryWhereverItsBatchLies) {
  start();
  write(1);
  for (const auto& [ending, size] :
       {std::pair(".wal", kWalFrameHeaderSize + kBatch), std::pair(".log", kBatch)}) {
    const std::vector<InspectRow> rows = inspect(files(ending)[0]).rows;
    const auto entry = std::ranges::find(rows, "entry", &InspectRow::kind);
    ASSERT_NE(entry, rows.end()) << ending;
    EXPECT_EQ(entry->size_bytes, size);
    const std::string data = world.disk.contents(files(data_file_name(entry->place.file)).at(0));
    EXPECT_TRUE(data.substr(entry->place.position, kBatch) == as_text(payload_of(1)));
  }
}

TEST_F(DataFilesTest, InspectTellsADamagedBatchFromADeletedOne) {
  start();
  for (const int n : {0, 1}) {
    BatchBuilder builder;
    builder.add(0, "key", std::string(kBatch, 'v'));
    Entry entry = batch_entry(LogIndex(1), Term(1), Offset(0), 1, kBatch);
    entry.payload = builder.finish();
    log(n).append(std::span(&entry, 1));
  }
  world.pass(1_ms);
  log(1).set_committed(LogIndex(1));
  expire(1);
  world.pass(20_s);
  const std::string file = files()[0];
  ASSERT_EQ(world.disk.contents(file).at(16_KiB), '\0');
  ASSERT_EQ(inspect(file).rows.size(), 2u);
  EXPECT_THAT(inspect(file).damage, testing::IsEmpty());
  world.disk.spoil(file, 5000);
  const std::vector<Damage> damage = inspect(file).damage;
  ASSERT_EQ(damage.size(), 1u);
  EXPECT_EQ(damage[0].position, kRunHeaderSize);
  EXPECT_EQ(damage[0].log, test_key(0));
}

TEST_F(DataFilesTest, AStartReplaysFewFramesHoweverManyWereWritten) {
  options.wal_frames_kept = 64;
  options.wal_segment_bytes = options.wal_first_segment_bytes = 2_MiB;
  start();
  for (int i = 0; i < 1000; ++i) {
    append_batches(log(), Term(1), 1, 50);
    world.pass(1_ms);
    log().set_committed(log().last_index());
  }
  restart();
  EXPECT_EQ(log().last_index(), LogIndex(1000));
  EXPECT_LT(world.store->recovery().frames, 100u);
}

TEST_F(DataFilesTest, ASoleVoterKeepsTheEntriesAfterADamagedOne) {
  options.is_sole_voter = [](ByteView) { return true; };
  start();
  log().promise_first_config(Slice("alone"));
  log().save_hard_state({Term(1), {}});
  write(3, 1, /*commit=*/false);
  world.close();
  world.disk.spoil(files()[0], 13_KiB);
  for (int starts = 0; starts < 2; ++starts) {
    restart();
    EXPECT_EQ(log().next_offset(), Offset(3));
    EXPECT_EQ(readable(), 2);
    EXPECT_THAT(log().holes(), testing::ElementsAre(std::pair(LogIndex(2), LogIndex(3))));
    EXPECT_FALSE(log().promise().possibly_longer());
  }
}

}  // namespace
}  // namespace taffrail
