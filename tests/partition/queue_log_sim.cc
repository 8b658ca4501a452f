// Goal: a queue survives whatever happens to its partition's log, and its entries neither push
// records out nor stay for ever. Method: three replicas in a simulated world, with retention,
// compaction, power cuts and an entry that nobody can read.
#include <gtest/gtest.h>

#include "partition/command.h"
#include "partition/support/queue_world.h"

namespace taffrail::test {
namespace {

using enum queue::AcknowledgeType;

// Leaves the even offsets below `end` waiting, and the odd ones finished.
void release_every_other(QueueWorld& w, int64_t end) {
  ASSERT_EQ(w.take("x"), "0.." + std::to_string(end - 1));
  for (int64_t i = 0; i < end; ++i)
    ASSERT_TRUE(w.acknowledge("x", i, i, i % 2 == 0 ? kRelease : kAccept));
}

TEST(QueueLog, WaitingRangesSurviveAPowerCutInSnapshotsAndNotes) {
  for (const uint64_t snapshot_entries : {7u, 10'000u}) {
    QueueWorld w(321, {}, snapshot_entries);
    w.produce(std::string(300, 'k'));
    release_every_other(w, 300);
    const queue::Table before = w.replica(*w.leader())->queues().table();
    w.cut_power();
    w.expect_equal_tables();
    EXPECT_TRUE(w.replica(0)->queues().table() == before);
    EXPECT_EQ(w.take("x", 2), "0x2 2x2");
  }
}

TEST(QueueLog, AcknowledgementsPushNoRecordOut) {
  QueueWorld w(322, {{"retention.bytes", "4000"}, {"segment.ms", "100"}});
  w.produce(std::string(150, 'k'));
  w.world.run_for(1_s);
  w.produce(std::string(150, 'k'));
  const ByteCount size = w.replica(*w.leader())->size_bytes();
  release_every_other(w, 300);
  w.world.run_for(5_s);
  EXPECT_TRUE(w.starts_at(Offset(0)));
  EXPECT_EQ(w.replica(*w.leader())->size_bytes(), size);
}

TEST(QueueLog, RetentionByTimeKeepsUnfinishedRecordsOnlyIfTheTopicSaysSo) {
  QueueWorld w(
      323, {{"retention.ms", "2000"}, {"segment.ms", "100"}, {"taffrail.share.retain", "true"}});
  for (int i = 0; i < 3; ++i) {
    w.produce("a");
    w.world.run_for(300_ms);
  }
  w.world.run_for(10_s);
  EXPECT_EQ(w.take("x"), "0..2");
  ASSERT_TRUE(w.acknowledge("x", 0, 0, kAccept));
  ASSERT_TRUE(w.acknowledge("x", 1, 2, kRelease));
  w.world.run_for(10_s);
  EXPECT_TRUE(w.starts_at(Offset(1)));
  w.set("taffrail.share.retain", std::nullopt);
  w.world.run_for(10_s);
  EXPECT_TRUE(w.starts_at(Offset(3)));
  EXPECT_EQ(w.describe().lag, 0);
  EXPECT_EQ(w.describe().counters.finished_as(queue::Reason::kDeleted), 2u);
}

TEST(QueueLog, APartitionThatKnowsOfNoQueueKeepsItsRecordsIfTheTopicSaysSo) {
  PartitionWorld w(
      330, {{"retention.ms", "2000"}, {"segment.ms", "100"}, {"taffrail.share.retain", "true"}});
  ASSERT_FALSE(w.write(*w.leader(), timed_batch(w.wall_ms(0))));
  w.world.run_for(20_s);
  EXPECT_TRUE(w.starts_at(Offset(0)));
}

TEST(QueueLog, TheEntriesOfALogWithoutRecordsGoAndAnAbsentReplicaGetsTheTable) {
  QueueWorld w(324, {}, 20);
  const uint32_t absent = (*w.leader() + 1) % 3;
  w.world.kill(w.cluster.broker(absent));
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(w.order({}));
  w.world.run_for(5_s);
  const Log& log = w.replica(*w.leader())->log();
  EXPECT_LT(log.last_index() - log.first_index(), 25);
  w.world.restart(w.cluster.broker(absent));
  w.expect_equal_tables();
  w.cut_power();
  EXPECT_EQ(w.describe().serial, w.orders);
}

TEST(QueueLog, CompactionDropsTheEntriesAndFinishesAReleasedRecord) {
  QueueWorld w(325, {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "3000"}});
  const uint32_t absent = (*w.leader() + 1) % 3;
  w.world.kill(w.cluster.broker(absent));
  w.produce("abc");
  EXPECT_EQ(w.take("x"), "0..2");
  ASSERT_TRUE(w.acknowledge("x", 0, 2, kRelease));
  w.produce("b");
  w.world.run_for(20_s);
  ASSERT_EQ(w.replica(*w.leader())->log().prefix_offset(), Offset(4));
  w.world.restart(w.cluster.broker(absent));
  w.expect_equal_tables();
  w.cut_power();
  EXPECT_EQ(w.take("x"), "0x2 2x2 3");
  ASSERT_TRUE(w.acknowledge("x", 0, 0, kAccept));
  ASSERT_TRUE(w.acknowledge("x", 2, 3, kAccept));
  EXPECT_EQ(w.describe().lag, 0);
}

TEST(QueueLog, AnUnreadableEntryStopsTheQueueUntilItIsResetButNotThePartition) {
  QueueWorld w(326);
  w.produce("ab");
  w.on(*w.leader(), [&](Task&, Runtime&) {
    Partition& p = *w.replica(*w.leader());
    PartitionCommand command;
    command.kind = PartitionCommand::Kind::kQueue;
    Entry entry;
    entry.meta.kind = EntryKind::kCommand;
    entry.meta.base_offset = p.log().next_offset();
    entry.payload = command.encode().sub(0, 5);
    ASSERT_TRUE(p.group()->propose(std::span(&entry, 1)));
  });
  w.produce("c");
  w.expect_equal_tables();
  EXPECT_EQ(w.describe().stall, queue::Stall::kLost);
  EXPECT_EQ(w.take("x"), "fault");
  ASSERT_TRUE(w.order({.start = QueueOrder::Start::kEarliest}));
  EXPECT_EQ(w.take("x"), "0..2");
}

void hand_queues_to(QueueWorld& w, uint32_t next) {
  const uint32_t leader = *w.leader();
  w.on(leader, [&](Task&, Runtime&) {
    w.replica(leader)->group()->transfer_leadership(w.replica(next)->group()->raft().self());
  });
  ASSERT_EQ(w.await_leader_but(leader), next);
  w.world.run_for(200_ms);
}

TEST(QueueLog, ALeaderWhoseTableOutlivedItsEntriesTellsTheOthersWhatIsUnfinished) {
  QueueWorld w(328);
  w.produce("abcd");
  w.expect_equal_tables();
  const uint32_t old_leader = *w.leader();
  const uint32_t survivor = (old_leader + 1) % 3;
  w.on(survivor, [&](Task&, Runtime&) {
    Queues& queues = w.replica(survivor)->queues();
    queues.apply({.group = "g", .next = Offset(4), .outcomes = {{{Offset(0), Offset(4)}, {}}}}, {});
  });
  hand_queues_to(w, survivor);
  EXPECT_EQ(w.take("x", 1), "0");
  ASSERT_TRUE(w.acknowledge("x", 0, 0, kAccept));
  w.expect_equal_tables();
  w.world.kill(w.cluster.broker(survivor));
  w.await_leader_but(survivor);
  EXPECT_EQ(w.take("x"), "1..3");
}

// Makes a replica's snapshot claim entries that no log has, as after an unclean election. The
// replica reads it at its next start.
void outrun_the_log(QueueWorld& w, uint32_t broker, int64_t entries) {
  w.on(broker, [&](Task& task, Runtime&) {
    Log& log = w.replica(broker)->log();
    Snapshot snapshot = log.snapshot().read(task).value();
    snapshot.last.index = snapshot.last.index + entries;
    ByteWriter state;
    state.bytes(snapshot.state.view().first(2));
    state.i64(snapshot.last.index.value);
    state.bytes(snapshot.state.view().subspan(10));
    snapshot.state = Slice(state.view());
    ASSERT_TRUE(log.save_snapshot(task, snapshot));
  });
}

void outrun_the_logs(QueueWorld& w, int64_t entries = 1000) {
  for (uint32_t i = 0; i < 3; ++i) outrun_the_log(w, i, entries);
  w.cut_power();
}

// A follower's snapshot outruns its log. While it is down, a later term resets the queue and
// deletes the entries that say so. Returns the follower, which has got the leader's snapshot.
uint32_t skip_a_reset_by_snapshot(QueueWorld& w) {
  const uint32_t leader = *w.leader();
  const uint32_t follower = (leader + 1) % 3;
  for (int i = 0; i < 4; ++i) w.produce("a");
  w.world.run_for(2_s);
  outrun_the_log(w, follower, 1000);
  w.world.kill(w.cluster.broker(follower));
  hand_queues_to(w, (leader + 2) % 3);
  hand_queues_to(w, leader);
  EXPECT_TRUE(w.order({}));
  const EntryId reset = w.replica(leader)->log().last();
  w.produce("b");
  w.produce("c");
  w.on(leader, [&](Task& task, Runtime& runtime) {
    EXPECT_TRUE(w.replica(leader)->delete_records(task, Offset(6), runtime.now() + 5_s));
  });
  w.world.run_for(5_s);
  EXPECT_GT(w.replica(leader)->log().first_index(), reset.index);
  w.world.restart(w.cluster.broker(follower));
  w.settle();
  EXPECT_EQ(w.replica(follower)->log().last().term, reset.term) << "no leader has restated since";
  return follower;
}

TEST(QueueLog, AFollowerWhoseTableOutlivedItsEntriesTakesTheQueuesOfASnapshot) {
  QueueWorld w(331, {}, 2);
  const uint32_t follower = skip_a_reset_by_snapshot(w);
  EXPECT_EQ(w.replica(follower)->queues().table().find("g")->serial, w.orders);
  w.expect_equal_tables();
}

TEST(QueueLog, TheLeadersSnapshotReplacesTheFollowersLongerSnapshot) {
  QueueWorld w(332, {}, 2);
  const uint32_t follower = skip_a_reset_by_snapshot(w);
  w.world.kill(w.cluster.broker(follower));
  w.world.restart(w.cluster.broker(follower));
  w.settle();
  w.expect_equal_tables();
}

TEST(QueueLog, CompactionReplacesASnapshotOfGivenUpEntries) {
  QueueWorld w(333, {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "3000"}});
  w.produce("a");
  w.world.run_for(20_s);
  outrun_the_logs(w, 20);
  const Log& log = w.replica(*w.leader())->log();
  const EntryId prefix = log.prefix();
  ASSERT_TRUE(w.order({}));
  w.produce("a");
  w.world.run_for(20_s);
  ASSERT_NE(log.prefix(), prefix);
  w.cut_power();
  EXPECT_EQ(w.describe().serial, w.orders);
  EXPECT_EQ(w.describe().stall, queue::Stall::kNone);
}

TEST(QueueLog, ATrimReplacesASnapshotOfGivenUpEntries) {
  QueueWorld w(329, {}, 2);
  for (int i = 0; i < 4; ++i) w.produce("a");
  w.world.run_for(2_s);
  outrun_the_logs(w);
  ASSERT_TRUE(w.order({}));
  w.on(*w.leader(), [&](Task& task, Runtime& runtime) {
    ASSERT_TRUE(w.replica(*w.leader())->delete_records(task, Offset(4), runtime.now() + 5_s));
  });
  w.world.run_for(2_s);
  EXPECT_TRUE(w.starts_at(Offset(4)));
  EXPECT_GT(w.replica(0)->log().first_index(), LogIndex(1));
  w.cut_power();
  EXPECT_EQ(w.describe().serial, w.orders);
}

TEST(QueueLog, OnlyAPartitionThatHasHadAnOrderWritesTheNewSnapshotFormat) {
  const auto format_of = [](PartitionWorld& w) {
    for (int i = 0; i < 5; ++i) EXPECT_FALSE(w.write(*w.leader(), timed_batch(w.wall_ms(0))));
    w.world.run_for(2_s);
    uint16_t format = 0;
    w.on(0, [&](Task& task, Runtime&) {
      format = ByteReader(w.replica(0)->log().snapshot().read(task).value().state).u16();
    });
    return format;
  };
  {
    PartitionWorld plain(327, {}, 2);
    EXPECT_EQ(format_of(plain), 2);
  }
  QueueWorld with_queue(327, {}, 2);
  EXPECT_EQ(format_of(with_queue), 6);
}

}  // namespace
}  // namespace taffrail::test
