// Goal: after damage that no replica can repair has cut a log short, new records are judged only by
// the log that remains. Method: bits flip in the files of stopped brokers, and a transactional
// producer and a group go on afterwards.
#include <gtest/gtest.h>

#include "broker/support/loss_world.h"

namespace taffrail::test {
namespace {

TEST(ShorterLog, HidesNoCommittedRecord) {
  LossWorld w;
  for (const char* value : {"a", "b", "c"}) w.write(value);
  w.transact({"ROTS", "x", "x", "x", "x", "x", "x", "x", "x", "x", "x", "x"}, false);
  w.trim(1);
  w.lose_end("t", "ROTS");
  ASSERT_EQ(w.init(), LossWorld::kAccepted);
  w.transact({"d"}, true);
  EXPECT_EQ(w.read(0), "bcd");
}

TEST(ShorterLog, OpensAgainAfterFurtherAborts) {
  LossWorld w;
  for (const char* value : {"a", "b", "c"}) w.write(value);
  ASSERT_EQ(w.send(0, "ROTS"), LossWorld::kAccepted);
  w.run([](Wire& wire) { wire.produce("t", batch_of(std::vector<std::string>(100, "x"))); });
  w.transact({}, false);
  w.trim(1);
  w.lose_end("t", "ROTS");
  ASSERT_EQ(w.init(), LossWorld::kAccepted);
  for (int i = 0; i < 4; ++i) w.transact({"y"}, false);
  w.trim(2);
  w.restart();
  ASSERT_EQ(w.troubles(), "");
  EXPECT_EQ(w.read(0), "c");
}

TEST(ShorterLog, DropsNoOffsetCommit) {
  LossWorld w(1, 4);
  for (int i = 0; i < 20; ++i) w.commit_offset(i, i == 5 ? "ROTS" : "");
  w.lose_end("__consumer_offsets", "ROTS");
  EXPECT_EQ(w.offset(), 4);
  w.commit_offset(777);
  EXPECT_EQ(w.offset(), 777);
  w.restart();
  EXPECT_EQ(w.offset(), 777);
}

// The follower takes the leader's snapshot. The entries after the log's start never arrive, because
// every other replica loses them.
TEST(ShorterLog, DeliversNoAbortedRecordAfterAnInterruptedCopy) {
  LossWorld w(3);
  const uint32_t copy = (w.leader_of("t") + 1) % 3;
  w.world.kill(w.cluster.broker(copy));
  for (int i = 0; i < 30; ++i) w.write(i == 10 ? "ROTS" : "x");
  w.trim(10);
  w.world.run_for(2_s);
  w.world.restart(w.cluster.broker(copy));
  const PartitionKey key = w.replica((copy + 1) % 3, "t")->key();
  ASSERT_TRUE(w.world.run_until(
      [&] {
        const RaftGroup* group = w.cluster.replica(copy, key);
        return group != nullptr && group->raft().log().prefix().index > LogIndex(0);
      },
      20_s));
  w.world.kill(w.cluster.broker(copy));
  for (const uint32_t other : {1U, 2U}) w.flip((copy + other) % 3, ".wal", "ROTS");
  w.restart();
  ASSERT_EQ(w.init(), LossWorld::kAccepted);
  w.write("a");
  ASSERT_EQ(w.send(0, "y"), LossWorld::kAccepted);
  w.world.run_for(1_s);
  EXPECT_EQ(w.replica(copy, "t")->view().last_stable, Offset(11));
  w.transact({}, false);
  EXPECT_EQ(w.read(0), "a");
}

TEST(ShorterLog, OfTheMetadataGoesOnAfterItsSnapshot) {
  LossWorld w(1, 20);
  w.create_topic("ROTS");
  for (int i = 0; !w.cluster.replica(0, kMetadataPartition)->log().snapshot().id(); ++i)
    w.create_topic("kept" + std::to_string(i));
  w.flip_everywhere(".wal", "ROTS");
  ASSERT_TRUE(w.has_topic("kept0"));
  w.create_topic("later");
  w.restart();
  EXPECT_TRUE(w.has_topic("later"));
}

TEST(ShorterLog, ReplacesALongerOneThatReturnsFromTheTrash) {
  LossWorld w(3);
  for (const char* value : {"a", "ROTS", "x"}) w.write(value);
  w.move("t", {0, 1});
  for (const uint32_t i : {0U, 1U}) w.flip(i, ".wal", "ROTS");
  for (const uint32_t i : {0U, 1U}) w.world.restart(w.cluster.broker(i));
  w.world.run_for(20_s);
  w.write("b");
  w.move("t", {2});
  EXPECT_EQ(w.troubles(), "");
  EXPECT_EQ(w.read(0), "ab");
}

}  // namespace
}  // namespace taffrail::test
