// Goal: a log with many commands and few batches has the size of its batches, and a reader of
// batches does not pay for the commands. Method: a store with tiny chunks, whose logs are read from
// memory and from segments, with damage where nothing should be read.
#include <gtest/gtest.h>

#include "storage/segment/segment.h"
#include "storage/support/test_world.h"

namespace taffrail {
namespace {

class Commands : public testing::Test {
 protected:
  void open(const StoreOptions& options) {
    ASSERT_TRUE(world.open(options));
    log = world.store->find_log(test_key(0));
    if (log == nullptr) log = world.store->create_log(test_key(0)).value();
  }
  void add_commands(int count) {
    for (int i = 0; i < count; ++i) {
      Entry entry = batch_entry(log->last_index() + 1, Term(1), log->next_offset(), 0, 20);
      entry.meta.kind = EntryKind::kCommand;
      entry.meta.max_timestamp = -1;
      log->append(std::span(&entry, 1));
    }
  }
  void add_batch(int64_t time_ms = 1000) {
    Entry entry = batch_entry(log->last_index() + 1, Term(1), log->next_offset(), 1, 100);
    entry.meta.max_timestamp = time_ms;
    log->append(std::span(&entry, 1));
    batches.push_back(entry.payload);
  }
  void checkpoint() {
    log->set_committed(log->last_index());
    ASSERT_TRUE(world.run([&](Task& task) { ASSERT_TRUE(world.store->checkpoint(task)); }));
  }
  void expect_read(int64_t from, int64_t end) {
    ASSERT_TRUE(world.run([&](Task& task) {
      const auto read = log->read_batches(task, Offset(from), Offset(end), 1_MiB);
      ASSERT_TRUE(read) << read.error().text();
      EXPECT_TRUE(*read == std::vector(batches.begin() + from, batches.begin() + end))
          << from << " to " << end;
    }));
  }

  TestWorld world;
  Log* log = nullptr;
  std::vector<Slice> batches;
};

TEST_F(Commands, DoNotCountTowardsTheSizeOfALog) {
  open(tiny_options());
  const auto expect_sizes = [&](ByteCount all, ByteCount committed, ByteCount of_commands) {
    EXPECT_EQ(log->size_bytes(), all);
    EXPECT_EQ(log->committed_size_bytes(), committed);
    EXPECT_EQ(log->payload_bytes(), all + of_commands);
    ByteCount pieces = 0;
    log->for_pieces([&](const LogPiece& piece) { return (pieces += piece.size_bytes, true); });
    EXPECT_EQ(pieces, committed);
  };
  add_batch();
  add_commands(300);
  log->set_committed(LogIndex(10));
  add_batch();
  expect_sizes(200, 100, 6000);
  ASSERT_TRUE(log->truncate_from(LogIndex(202)));
  expect_sizes(100, 100, 4000);
  add_batch();
  checkpoint();
  expect_sizes(200, 200, 4000);
  world.crash(true);
  open(tiny_options());
  expect_sizes(200, 200, 4000);
  ASSERT_TRUE(log->set_log_start(Offset(1), log->first_needed(Offset(1))));
  EXPECT_EQ(log->size_bytes(), 100u);
}

TEST_F(Commands, BetweenBatchesArePassedInMemoryAndInSegments) {
  StoreOptions options = ample();
  options.arena_bytes = 1_MiB;
  open(options);
  for (const int count : {0, 1, 3, 4, 5, 31, 32, 33, 300, 0, 0, 2, 70}) {
    add_batch();
    add_commands(count);
  }
  for (int round = 0; round < 2; ++round) {
    for (int64_t from = 0; from <= std::ssize(batches); ++from)
      for (int64_t end = from; end <= std::ssize(batches); ++end) expect_read(from, end);
    checkpoint();
    world.crash(true);
    open(options);
  }
}

TEST_F(Commands, AChunkWithoutABatchIsNotReadForBatches) {
  StoreOptions options = ample();
  options.segment_bytes = 1_MiB;
  open(options);
  add_batch();
  add_commands(500);
  add_batch(2000);
  checkpoint();
  world.crash(true);
  open(options);
  const std::string path = log->directory() + "/" + Segment::file_name(LogIndex(1));
  world.disk.spoil(path, world.disk.contents(path).size() / 2);
  expect_read(0, 2);
  ASSERT_TRUE(world.run([&](Task& task) {
    EXPECT_EQ(log->find_batch_by_time(task, 1500, Offset(2)).value()->meta.base_offset, Offset(1));
    EXPECT_TRUE(log->holes().empty());
    const Log::Scrubbed scrubbed = log->scrub(task, LogIndex(1), 1_GiB).value();
    EXPECT_EQ(scrubbed.bad, 1u);
    EXPECT_GT(scrubbed.payload_bytes, 9000u);
  }));
}

TEST_F(Commands, AChunkTakesABoundedNumber) {
  StoreOptions options = ample();
  options.chunk_bytes = options.segment_bytes = options.wal_segment_bytes = 1_MiB;
  options.wal_first_segment_bytes = 1_MiB;
  open(options);
  add_commands(5000);
  checkpoint();
  int chunks = 0;
  log->for_pieces([&](const LogPiece&) { return ++chunks > 0; });
  EXPECT_EQ(chunks, 3);
}

TEST_F(Commands, ASegmentThatBeginsWithThemStillEndsByTime) {
  open(tiny_options());
  log->limit_segments(1_MiB, 3'600'000);
  add_commands(3);
  checkpoint();
  for (const int64_t time_ms : {1000, 7'200'000}) {
    add_batch(time_ms);
    checkpoint();
  }
  EXPECT_EQ(log->segments().size(), 2u);
}

}  // namespace
}  // namespace taffrail
