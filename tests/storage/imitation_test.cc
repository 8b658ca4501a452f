// Goal: a client's record is never taken for a header of the write-ahead log.
// Method: a record holds a valid header that would delete entries, and the real headers before it
// are destroyed.
#include <gtest/gtest.h>

#include "storage/support/test_world.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

void write_two_logs_of_five(TestWorld& world) {
  ASSERT_TRUE(world.open(ample()));
  for (const int n : {0, 1})
    append_batches(**world.store->create_log(test_key(n)), Term(1), 5, 100);
  world.pass(1_ms);
}

// A mark whose floor would void every frame.
std::string forged_mark(uint64_t position) {
  const WalSequence far(1000);
  return encode_wal_group_header(ample().owner, {.segment = 1,
                                                 .position = position,
                                                 .first = far,
                                                 .next = far,
                                                 .durable = {},
                                                 .floor = far,
                                                 .stamped = true});
}

TEST(Imitation, ARecordThatImitatesAGroupIsNotTakenForOne) {
  TestWorld world;
  write_two_logs_of_five(world);
  const uint64_t group = world.store->wal().written().end.offset;
  Entry entry = batch_entry(LogIndex(6), Term(1), Offset(5), 1, 1000);
  std::ranges::copy(forged_mark(group + kWalBlock), entry.payload.mutable_view().begin() +
                                                        kWalContent - kWalGroupHeaderSize -
                                                        kWalLogSize - kWalFrameHeaderSize);
  world.store->find_log(test_key(0))->append({&entry, 1});
  world.close();
  const std::string file = wal_segment_path("shard-0", 1);
  ASSERT_EQ(world.disk.contents(file).substr(group + kWalBlock, 4), "TFWG");
  for (uint64_t i = 0; i < kWalBlock; ++i) world.disk.spoil(file, group + i);
  ASSERT_TRUE(world.open(ample()));
  for (const Log* log : world.store->logs()) EXPECT_EQ(log->last_index(), LogIndex(5));
}

// The damage takes the headers of a small frame and of the one that holds the imitation.
TEST(Imitation, ARecordThatImitatesAFrameIsNotTakenForOne) {
  TestWorld world;
  write_two_logs_of_five(world);
  const uint64_t group = world.store->wal().written().end.offset;
  WalFrame deletion = WalFrame::deletion(test_key(1));
  deletion.sequence = deletion.original = world.store->wal().last() + 2;
  ByteWriter forged;
  encode_wal_frame_header(forged, ample().owner, 1, deletion);
  Entry entries[] = {batch_entry(LogIndex(6), Term(1), Offset(5), 1, 100),
                     batch_entry(LogIndex(7), Term(1), Offset(6), 1, 1000)};
  std::ranges::copy(forged.view(), entries[1].payload.mutable_view().begin() + 500);
  world.store->find_log(test_key(0))->append(entries);
  world.close();
  for (uint64_t i = kWalGroupHeaderSize + kWalLogSize; i < kWalContent; ++i)
    world.disk.spoil(wal_segment_path("shard-0", 1), group + i);
  ASSERT_TRUE(world.open(ample()));
  ASSERT_NE(world.store->find_log(test_key(1)), nullptr);
  EXPECT_EQ(world.store->find_log(test_key(1))->last_index(), LogIndex(5));
}

TEST(Imitation, ARecordOfAnEarlierUseOfTheFileIsNotTakenForAGroup) {
  TestWorld world;
  write_two_logs_of_five(world);
  world.close();
  const std::string file = wal_segment_path("shard-0", 1);
  const uint64_t at = 32_KiB;
  const std::string mark = forged_mark(at);
  const std::string front(kWalContent, 'x');
  const ByteView content[] = {as_bytes(front), as_bytes(mark)};
  const Slice stale = stamp_wal({ample().owner, 7, at - kWalBlock}, content, 2 * kWalBlock)
                          .sub(kWalBlock, kWalBlock);
  world.disk.overwrite(file,
                       world.disk.contents(file).replace(at, kWalBlock, as_text(stale.view())));
  ASSERT_TRUE(world.open(ample()));
  EXPECT_TRUE(world.store->recovery().damage.empty());
  for (const Log* log : world.store->logs()) EXPECT_EQ(log->last_index(), LogIndex(5));
}

}  // namespace
}  // namespace taffrail
