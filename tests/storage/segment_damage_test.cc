// Goal: damage in a segment is contained to the batches that it hit, and named. Method: write and
// checkpoint, spoil chosen bytes, open again and read everything.
#include <gtest/gtest.h>

#include "base/crc32c.h"
#include "record/builder.h"
#include "storage/recovery/inspect.h"
#include "storage/segment/segment.h"
#include "storage/support/test_world.h"

namespace taffrail {
namespace {

std::vector<std::string> segment_files(const TestWorld& world, int n) {
  std::vector<std::string> found;
  for (const std::string& path : world.disk.paths())
    if (path.find(test_key(n).text()) != std::string::npos && path.ends_with(".log"))
      found.push_back(path);
  return found;
}

// Segments of log 0 with sixty entries, all checkpointed.
void write_segments(TestWorld& world) {
  ASSERT_TRUE(world.open(ample()));
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = *world.store->create_log(test_key(0));
    append_batches(*log, Term(1), 30, 300);
    append_batches(*log, Term(2), 30, 300);
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
    log->set_committed(LogIndex(60));
    ASSERT_TRUE(world.store->checkpoint(task));
  }));
}

TEST(Segments, ABadBatchIsAnErrorThatNamesItAndTheRestIsServed) {
  TestWorld world;
  write_segments(world);
  world.close();
  const std::string file = segment_files(world, 0).at(1);
  InspectReport report;
  ASSERT_TRUE(
      world.run([&](Task& task) { report = *inspect_file(task, world.disk, file, SIZE_MAX); }));
  const auto entry = std::find_if(report.rows.begin(), report.rows.end(),
                                  [](const InspectRow& r) { return r.kind == "entry"; });
  world.disk.spoil(file, entry->position + 7);
  ASSERT_TRUE(world.open(ample()));
  Log* log = world.store->find_log(test_key(0));
  EXPECT_EQ(log->last_index(), LogIndex(60));
  EXPECT_FALSE(log->promise().possibly_longer());  // A committed hole costs no vote.
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto bad = log->read_entries(task, entry->meta.index, 1, 1);
    ASSERT_FALSE(bad.has_value());
    EXPECT_EQ(bad.error().code, Errc::kCorrupt);
    EXPECT_NE(bad.error().message.find(file), std::string::npos);
    EXPECT_TRUE(log->read_entries(task, entry->meta.index + 1, 1, 1).has_value());
    EXPECT_EQ(log->read_batches(task, entry->meta.base_offset, Offset(60), 1).error().code,
              Errc::kCorrupt);
    // What stands before it is served.
    const auto before = log->read_batches(task, entry->meta.base_offset - 2, Offset(60), 1 << 20);
    ASSERT_TRUE(before.has_value());
    EXPECT_EQ(before->size(), 2u);
    const auto scrubbed = log->scrub(task, LogIndex(0), SIZE_MAX);
    ASSERT_TRUE(scrubbed.has_value());
    EXPECT_EQ(scrubbed->next, log->first_index()) << "it reached the end";
    EXPECT_EQ(scrubbed->bad, 0u) << "what is known to be a hole is not found again";
    EXPECT_EQ(log->holes().size(), 1u);
  }));
}

// Entries 1 to 3 and 4 to 6 are two chunks of one segment, unless the later entries are too large
// for it. The write-ahead log is then put back to where it knew only the first chunk, and the
// segment's file is returned.
std::string lose_the_frames_of_a_chunk(TestWorld& world, size_t later_size = 100) {
  const auto add_chunk = [&](Task& task) {
    Log* log = world.store->find_log(test_key(0));
    append_batches(*log, Term(1), 3, log->last_index() == LogIndex(0) ? 100 : later_size);
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
    log->set_committed(log->last_index());
    ASSERT_TRUE(world.store->checkpoint(task));
  };
  EXPECT_TRUE(world.open(ample()));
  EXPECT_TRUE(world.store->create_log(test_key(0)).has_value());
  EXPECT_TRUE(world.run(add_chunk));
  std::map<std::string, std::string> earlier;
  for (const std::string& path : world.disk.paths())
    if (path.ends_with(".wal")) earlier[path] = world.disk.contents(path);
  EXPECT_TRUE(world.run(add_chunk));
  world.close();
  for (const auto& [path, bytes] : earlier) world.disk.overwrite(path, bytes);
  return segment_files(world, 0).at(0);
}

TEST(Segments, WholeChunksSurviveTheLossOfTheirFrames) {
  TestWorld world;
  lose_the_frames_of_a_chunk(world);
  for (int start = 0; start < 2; ++start) {
    ASSERT_TRUE(world.open(ample()));
    Log* log = world.store->find_log(test_key(0));
    EXPECT_TRUE(log->promise().possibly_longer());
    ASSERT_EQ(log->last(), (EntryId{LogIndex(6), Term(1)}));
    ASSERT_TRUE(world.run([&](Task& task) {
      EXPECT_EQ(log->read_batches(task, Offset(3), Offset(6), 1_MiB).value().size(), 3u);
    }));
    world.crash(true);
  }
}

TEST(Segments, AnEndThatIsCutAfterDamageIsSetAside) {
  TestWorld world;
  const std::string file = lose_the_frames_of_a_chunk(world);
  world.disk.spoil(file, world.disk.contents(file).size() - 1);
  const std::string whole = world.disk.contents(file);
  ASSERT_TRUE(world.open(ample()));
  EXPECT_EQ(world.store->find_log(test_key(0))->last_index(), LogIndex(3));
  const size_t end = world.disk.contents(file).size();
  ASSERT_LT(end, whole.size());
  const std::string kept = world.store->recovery().set_aside.at(0);
  world.crash(true);
  EXPECT_EQ(world.disk.contents(kept).substr(end), whole.substr(end));
}

// Two starts open a segment of two chunks, of which only the first is named. Each is killed before
// it syncs anything. Then a third start does `go_on`, and the power fails.
template <class GoOn>
void start_three_times(TestWorld& world, GoOn go_on) {
  ASSERT_TRUE(world.run([&](Task& task) {
    ASSERT_TRUE(world.disk.make_directory(task, "log"));
    const auto first =
        *Segment::create(task, world.disk, test_key(0), "log", LogIndex(1), Offset(0));
    uint64_t end = 0;
    for (const int64_t index : {1, 2}) {
      end = first->end();
      const Entry entry = batch_entry(LogIndex(index), Term(1), Offset(index - 1), 1, 100);
      const uint32_t crc = crc32c(entry.payload.view());
      ASSERT_TRUE(first->append(task, {&entry, 1}, {&crc, 1}));
    }
    ASSERT_TRUE(first->sync(task) && first->write_index(task));
    std::vector<Damage> damage;
    std::unique_ptr<Segment> segment;
    for (int start = 0; start < 3; ++start)
      segment = *Segment::open(task, world.disk, test_key(0), "log", LogIndex(1), end, damage);
    go_on(task, *segment);
  }));
  world.disk.power_cut(world.random);
}

TEST(Segments, AStaleIndexStaysAwayAfterTheStartThatRemovedItIsKilled) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    TestWorld world(seed);
    start_three_times(world, [](Task& task, Segment& segment) { ASSERT_TRUE(segment.sync(task)); });
    EXPECT_EQ(world.disk.paths(), std::vector{"log/" + Segment::file_name(LogIndex(1))});
  }
}

TEST(Segments, ANewOneRemovesTheIndexOfAnEarlierOneOfItsName) {
  TestWorld world;
  start_three_times(world, [&](Task& task, Segment& earlier) {
    ASSERT_TRUE(earlier.write_index(task));
    const auto again =
        Segment::create(task, world.disk, test_key(0), "log", LogIndex(1), Offset(0));
    ASSERT_TRUE(again && (*again)->sync(task));
  });
  EXPECT_EQ(world.disk.paths(), std::vector{"log/" + Segment::file_name(LogIndex(1))});
}

TEST(Segments, ATruncationIsSyncedAlthoughTheStartThatMadeItIsKilled) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    TestWorld world(seed);
    uint64_t end = 0;
    start_three_times(world, [&](Task& task, Segment& segment) {
      end = segment.end();
      ASSERT_TRUE(segment.write_index(task));
      ASSERT_TRUE(segment.synced() || segment.sync(task));
    });
    EXPECT_EQ(world.disk.contents("log/" + Segment::file_name(LogIndex(1))).size(), end);
  }
}

// Appends one chunk of `count` batches of `size` bytes each.
void append_test_chunk(Task& task, Segment& segment, int count, size_t size) {
  std::vector<Entry> batches;
  std::vector<uint32_t> crcs;
  for (int i = 0; i < count; ++i) {
    const LogIndex index = segment.next() + i;
    batches.push_back(batch_entry(index, Term(1), Offset(index.value - 1), 1, size));
    crcs.push_back(crc32c(batches.back().payload.view()));
  }
  ASSERT_TRUE(segment.append(task, batches, crcs));
}

TEST(Segments, TheTemporaryIndexOfAKilledProcessIsNeverBelieved) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    TestWorld world(seed);
    uint64_t end = 0;
    std::vector<Damage> damage;
    const auto open = [&](Task& task) {
      return *Segment::open(task, world.disk, test_key(0), "log", LogIndex(1), end, damage);
    };
    ASSERT_TRUE(world.run([&](Task& task) {
      ASSERT_TRUE(world.disk.make_directory(task, "log"));
      auto segment = *Segment::create(task, world.disk, test_key(0), "log", LogIndex(1), Offset(0));
      append_test_chunk(task, *segment, 3, 100);
      ASSERT_TRUE(segment->sync(task));
      end = segment->end();
      append_test_chunk(task, *segment, 1, 100);
      // The process is killed before the index gets its name.
      ASSERT_TRUE(segment->write_index(task));
      const std::string index = "log/00000000000000000001.idx";
      ASSERT_TRUE(world.disk.rename(task, index, index + ".new"));

      segment = open(task);
      append_test_chunk(task, *segment, 3, 100);
      ASSERT_TRUE(segment->sync(task) && segment->write_index(task, /*durably=*/false));
      end = segment->end();
    }));
    world.crash(true);
    ASSERT_TRUE(world.run([&](Task& task) { EXPECT_TRUE(open(task)->scrub(task)->empty()); }));
    ASSERT_TRUE(damage.empty()) << "seed " << seed << ": " << damage.front().text();
  }
}

TEST(Segments, AStaleIndexStaysAwayFromChunksThatWereSalvaged) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    TestWorld world(seed);
    const std::string file = lose_the_frames_of_a_chunk(world);
    // The process that wrote the second chunk had removed the index of another second chunk.
    ASSERT_TRUE(world.run([&](Task& task) {
      ASSERT_TRUE(world.disk.make_directory(task, "log"));
      const auto earlier =
          *Segment::create(task, world.disk, test_key(0), "log", LogIndex(1), Offset(0));
      append_test_chunk(task, *earlier, 3, 100);
      append_test_chunk(task, *earlier, 1, 100);
      ASSERT_TRUE(earlier->write_index(task));
      const std::string index = file.substr(0, file.size() - 4) + ".idx";
      const std::string stale = world.disk.contents("log/00000000000000000001.idx");
      ASSERT_TRUE(replace_file(task, world.disk, index, as_bytes(stale)));
      ASSERT_TRUE(world.disk.remove(task, index));
    }));
    ASSERT_TRUE(world.open(ample()));
    world.crash(true);
    ASSERT_TRUE(world.open(ample()));
    Log* log = world.store->find_log(test_key(0));
    ASSERT_EQ(log->last_index(), LogIndex(6));
    ASSERT_TRUE(log->holes().empty()) << "seed " << seed;
    EXPECT_TRUE(world.store->recovery().damage.empty());
  }
}

TEST(Segments, ASegmentStaysSetAsideAlthoughTheStartThatMovedItIsKilled) {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    TestWorld world(seed);
    lose_the_frames_of_a_chunk(world, 4000);
    const size_t segments = segment_files(world, 0).size();
    ASSERT_GT(segments, 1u);
    world.disk.stop_at = world.disk.steps + 1 + seed % 20;
    world.open(ample());
    world.crash(false);
    ASSERT_TRUE(world.open(ample()));
    world.crash(true);
    ASSERT_TRUE(world.open(ample()));
    ASSERT_EQ(segment_files(world, 0).size(), segments) << "seed " << seed;
  }
}

TEST(Segments, ABadChunkHeaderOrAMissingFileLeavesAHole) {
  for (const int what : {0, 1, 2, 3}) {
    TestWorld world;
    write_segments(world);
    world.close();
    const std::string file = segment_files(world, 0).at(1);
    const std::string index = file.substr(0, file.size() - 4) + ".idx";
    if (what == 0 || what == 3) world.disk.spoil(index, 30);
    if (what == 0) world.disk.spoil(file, kSegmentHeaderSize + 40);
    if (what == 1) world.disk.spoil(file, 20);
    if (what == 3) world.disk.spoil(file, kSegmentHeaderSize + 5);  // Its format.
    if (what == 2) {
      ASSERT_TRUE(world.run([&](Task& task) { ASSERT_TRUE(world.disk.remove(task, file)); }));
    }
    ASSERT_TRUE(world.open(ample()));
    EXPECT_FALSE(world.store->recovery().damage.empty());
    Log* log = world.store->find_log(test_key(0));
    ASSERT_EQ(log->holes().size(), 1u);
    const auto [first, next] = log->holes()[0];
    ASSERT_TRUE(world.run([&](Task& task) {
      EXPECT_EQ(log->read_entries(task, first, 1, 1).error().code, Errc::kCorrupt);
      EXPECT_EQ(log->term_at(first), std::nullopt);
      for (const LogIndex near : {first - 1, next}) {
        const auto read = log->read_entries(task, near, 1, 1);
        EXPECT_TRUE(read.has_value()) << read.error().text();
      }
      EXPECT_EQ(log->read_batches(task, Offset(first.value - 1), Offset(60), 1).error().code,
                Errc::kCorrupt);
    }));
    // What is damaged is kept.
    EXPECT_EQ(segment_files(world, 0).at(1) == file, what != 2);
    EXPECT_EQ(log->last(), (EntryId{LogIndex(60), Term(2)}));
    append_batches(*log, Term(3), 20, 300);
    log->set_committed(log->last_index());
    ASSERT_TRUE(world.run([&](Task& task) { ASSERT_TRUE(world.store->checkpoint(task)); }));
    world.crash(true);
    ASSERT_TRUE(world.open(ample()));
    EXPECT_EQ(world.store->find_log(test_key(0))->last_index(), LogIndex(80));
  }
}

TEST(Segments, AChunkOfAnotherLogNeverReadsAsGood) {
  TestWorld world;
  write_segments(world);
  ASSERT_TRUE(world.run([&](Task& task) {
    Log* log = *world.store->create_log(test_key(1));
    append_batches(*log, Term(1), 30, 300);
    append_batches(*log, Term(2), 30, 300);
    ASSERT_TRUE(world.store->wal().wait_durable(task, log->last_sequence()));
    log->set_committed(LogIndex(60));
    ASSERT_TRUE(world.store->checkpoint(task));
  }));
  world.close();
  // A whole file of log 1, behind log 0's own header: every checksum in it is right.
  const std::string mine = segment_files(world, 0).at(1);
  const std::string other = segment_files(world, 1).at(1);
  ASSERT_EQ(mine.substr(mine.rfind('/')), other.substr(other.rfind('/')));
  const std::string bytes = world.disk.contents(mine).substr(0, kSegmentHeaderSize) +
                            world.disk.contents(other).substr(kSegmentHeaderSize);
  world.disk.overwrite(mine, bytes);
  ASSERT_TRUE(world.open(ample()));
  Log* log = world.store->find_log(test_key(0));
  ASSERT_TRUE(world.run([&](Task& task) {
    const auto read = log->read_entries(task, log->segments().at(1).first_index, 1, 1);
    ASSERT_FALSE(read.has_value());
    EXPECT_EQ(read.error().code, Errc::kCorrupt);
  }));
}

TEST(Segments, AnIndexBuiltAnewEqualsTheOldOne) {
  TestWorld world;
  write_segments(world);
  const auto look = [&] {
    std::vector<std::vector<ChunkRef>> all;
    EXPECT_TRUE(world.run([&](Task& task) {
      for (const std::string& file : segment_files(world, 0)) {
        std::vector<Damage> damage;
        const size_t slash = file.rfind('/');
        const auto segment =
            Segment::open(task, world.disk, test_key(0), file.substr(0, slash),
                          *Segment::parse_file_name(file.substr(slash + 1)), 0, damage);
        ASSERT_TRUE(segment.has_value());
        EXPECT_TRUE(damage.empty());
        all.push_back((*segment)->chunks());
        EXPECT_TRUE((*segment)->scrub(task)->empty());
      }
    }));
    return all;
  };
  world.close();
  const auto with_index = look();
  int indexes = 0;
  for (const std::string& path : world.disk.paths()) {
    if (!path.ends_with(".idx")) continue;
    ++indexes;
    if (indexes % 2 == 0) world.disk.spoil(path, world.disk.contents(path).size() / 2);
    if (indexes % 2 == 1) world.disk.overwrite(path, "");
  }
  EXPECT_GT(indexes, 2);
  EXPECT_EQ(look(), with_index);
}

// A segment of two chunks, each of three commands. Returns the size of the first chunk.
uint64_t write_command_chunks(Task& task, TestWorld& world) {
  EXPECT_TRUE(world.disk.make_directory(task, "log"));
  const auto segment = *Segment::create(task, world.disk, test_key(0), "log", LogIndex(1), {});
  for (const int64_t first : {1, 4}) {
    std::vector<Entry> entries;
    std::vector<uint32_t> crcs;
    for (int64_t i = first; i < first + 3; ++i) {
      entries.push_back(batch_entry(LogIndex(i), Term(1), Offset(0), 0, 20));
      entries.back().meta.kind = EntryKind::kCommand;
      crcs.push_back(crc32c(entries.back().payload.view()));
    }
    EXPECT_TRUE(segment->append(task, entries, crcs, as_bytes("note")));
  }
  return segment->chunks().front().header_bytes;
}

// The indexes of the entries that read as they were written.
std::string readable_commands(Task& task, TestWorld& world) {
  std::vector<Damage> damage;
  const auto segment = Segment::open(task, world.disk, test_key(0), "log", LogIndex(1), 0, damage);
  EXPECT_FALSE(damage.empty());
  std::string found;
  for (size_t i = 0; segment && i < 6; ++i) {
    const LogIndex index(static_cast<int64_t>(i) + 1);
    const auto chunk = (*segment)->read_directory(task, index);
    if (!chunk) continue;
    const auto read = (*segment)->read_payloads(task, **chunk, i % 3, i % 3 + 1);
    if (!read) continue;
    EXPECT_EQ(read->front().meta.id(), (EntryId{index, Term(1)}));
    EXPECT_EQ(read->front().payload, batch_entry(index, Term(1), {}, 0, 20).payload);
    found += std::to_string(index.value);
  }
  return found;
}

TEST(Segments, NoSingleFlippedBitInAHeaderLosesAnEntry) {
  TestWorld world;
  world.run([&](Task& task) {
    const uint64_t end = kSegmentHeaderSize + write_command_chunks(task, world);
    const std::string file = "log/" + Segment::file_name(LogIndex(1));
    for (uint64_t bit = 0; bit < end * 8; ++bit) {
      const auto mask = static_cast<uint8_t>(1U << (bit % 8));
      world.disk.spoil(file, bit / 8, mask);
      ASSERT_EQ(readable_commands(task, world), "123456") << bit;
      world.disk.spoil(file, bit / 8, mask);
    }
  });
}

TEST(Segments, ADestroyedCommandCostsNoOtherEntryOfItsChunk) {
  TestWorld world;
  world.run([&](Task& task) {
    write_command_chunks(task, world);
    const std::string file = "log/" + Segment::file_name(LogIndex(1));
    const uint64_t envelopes = kSegmentHeaderSize + kChunkHeaderSize;
    for (uint64_t i = 20; i < 40; ++i)
      world.disk.spoil(file, envelopes + 3 * kEnvelopeSize + i, 0xff);
    EXPECT_EQ(readable_commands(task, world), "13456");
    world.disk.spoil(file, envelopes + 15);  // Nothing proves the first entry's term any more.
    EXPECT_EQ(readable_commands(task, world), "456");
  });
}

TEST(Segments, ARecordThatImitatesAChunkIsNotTakenForOne) {
  const auto entry_holding = [](const std::string& value) {
    BatchBuilder builder;
    builder.add(1, "key", value);
    return Entry{{LogIndex(1), Term(1), EntryKind::kBatch, Offset(0), 1}, builder.finish()};
  };
  const Entry forged{{LogIndex(9), Term(7), EntryKind::kCommand, Offset(1)}, Slice("forged")};
  const uint32_t forged_crc = crc32c(forged.payload);
  const auto forge_at = [&](uint64_t position) {
    return encode_chunk(test_key(0), position, {&forged, 1}, {&forged_crc, 1}).header;
  };
  const uint64_t position = kSegmentHeaderSize + kChunkHeaderSize + kEnvelopeSize +
                            as_text(entry_holding(forge_at(0)).payload.view()).find("TFCK");
  const Entry entry = entry_holding(forge_at(position));
  const uint32_t crc = crc32c(entry.payload);
  TestWorld world;
  world.run([&](Task& task) {
    ASSERT_TRUE(world.disk.make_directory(task, "log"));
    const auto segment = *Segment::create(task, world.disk, test_key(0), "log", LogIndex(1), {},
                                          Segment::Kind::kLog, nullptr, /*seal=*/77);
    ASSERT_TRUE(segment->append(task, {&entry, 1}, {&crc, 1}));
    append_test_chunk(task, *segment, 1, 100);
    for (uint64_t i = 0; i < kChunkHeaderSize; ++i)
      world.disk.spoil(segment->path(), kSegmentHeaderSize + i, 0xff);
    const SegmentScan scan = *scan_segment(task, *segment->file(), test_key(0));
    ASSERT_EQ(scan.chunks.size(), 1u);
    EXPECT_EQ(scan.chunks.front().first_index, LogIndex(2));
    // Only the seal helps once the batch around the imitation is damaged too.
    world.disk.spoil(segment->path(), position - 1);
    std::vector<Damage> damage;
    const auto opened =
        *Segment::open(task, world.disk, test_key(0), "log", LogIndex(1), 0, damage);
    ASSERT_EQ(opened->chunks().size(), 1u);
    EXPECT_EQ(opened->chunks().front().first_index, LogIndex(2));
  });
}

TEST(Segments, ALogWithoutAnyStateFrameIsRebuiltFromItsFiles) {
  TestWorld world;
  write_segments(world);
  append_batches(*world.store->find_log(test_key(0)), Term(2), 2, 100);
  world.close();
  ASSERT_TRUE(world.open(ample()));
  const Log::Place state = world.store->find_log(test_key(0))->places_of_hard_state().second;
  world.close();
  world.disk.spoil(state.file, state.offset + 20);
  for (int start = 0; start < 2; ++start) {
    ASSERT_TRUE(world.open(ample()));
    Log& log = *world.store->find_log(test_key(0));
    ASSERT_EQ(log.last(), (EntryId{LogIndex(62), Term(2)}));
    EXPECT_TRUE(log.promise().possibly_longer());
    world.run([&](Task& task) {
      EXPECT_EQ(log.read_batches(task, Offset(0), Offset(62), 1_MiB).value().size(), 62u);
    });
    world.crash(true);
  }
}

}  // namespace
}  // namespace taffrail
