// Goal: after damage that no replica can repair, an unclean election ends every wait and reports
// the loss. Method: bits flip in the files of stopped brokers, and a transactional producer and a
// group go on afterwards.
#include <gmock/gmock.h>

#include <ranges>

#include "broker/support/loss_world.h"
#include "controller/controller.h"
#include "partition/partition.h"
#include "partition/queues/queues.h"
#include "partition/stand_ins.h"
#include "sim/kafka/aimed/damage.h"
#include "storage/store.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;
constexpr auto kAccepted = protocol::ErrorCode::kNone;

class GivingUp : public testing::TestWithParam<uint32_t> {};
INSTANTIATE_TEST_SUITE_P(Brokers, GivingUp, testing::Values(1, 3));

TEST_P(GivingUp, ASnapshotKeepsAllRecords) {
  LossWorld w(GetParam());
  for (const char* value : {"a", "b", "c"}) w.write(value);
  w.transact({"x"}, false);
  w.trim(1);
  w.flip_everywhere(w.replica(0, "t")->log().directory() + "/snapshot", "", 40);
  EXPECT_THAT(w.elect(), HasSubstr("before offset 1 is lost"));
  w.write("d");
  w.restart();
  EXPECT_EQ(w.read(0), "bcd");
}

TEST_P(GivingUp, AnOldOffsetCommitKeepsTheLaterOnes) {
  LossWorld w(GetParam());
  for (int i = 0; i < 10; ++i) w.commit_offset(i, i == 5 ? "ROTS" : "");
  w.move_to_segments();
  w.flip_everywhere(".log", "ROTS");
  EXPECT_EQ(w.elect("__consumer_offsets"), "the records at offsets 5 to 5 are lost");
  EXPECT_EQ(w.offset(), 9);
  w.commit_offset(777);
  w.restart();
  EXPECT_EQ(w.troubles("__consumer_offsets"), "");
  EXPECT_EQ(w.offset(), 777);
}

// The chunk's header is lost, and with it a marker. The next transaction has the same epoch.
TEST_P(GivingUp, AMarkerKeepsTheOutcomesOfTransactions) {
  for (const bool commits : {false, true}) {
    LossWorld w(GetParam(), 10'000, 1);
    ASSERT_EQ(w.send(0, "a"), kAccepted);
    w.move_to_segments();
    const Log& log = w.replica(0, "t")->log();
    const std::string directory = log.directory();
    std::vector<std::pair<std::string, size_t>> ends;
    for (uint32_t i = 0; i < GetParam(); ++i)
      for (const auto& [path, file] : w.world.disk(w.cluster.broker(i)).image().files())
        if (path.starts_with(directory) && path.ends_with(".log"))
          ends.emplace_back(path, file->size());
    w.transact({"x", "x"}, commits);
    w.move_to_segments();
    w.transact({"b"}, !commits);
    w.move_to_segments();
    for (uint32_t i = 0; i < GetParam(); ++i)
      w.flip(i, ends.at(i).first, "", ends.at(i).second + 20);
    w.restart();
    EXPECT_THAT(w.elect(), HasSubstr("offsets 1 to 3 are lost"));
    EXPECT_EQ(w.read(0), commits ? "a" : "b");
  }
}

TEST_P(GivingUp, AnUnappliedMarkerAbortsItsTransaction) {
  LossWorld w(GetParam(), 10'000, 1);
  w.commit_offset(1);
  ASSERT_EQ(w.stage(2), kAccepted);
  w.transact({}, false);
  w.move_to_segments();
  // The key of an abort marker, between the lengths of key and value.
  w.flip_everywhere(".log", std::string_view("\x08\0\0\0\0\x0c", 6));
  EXPECT_THAT(w.elect("__consumer_offsets"), HasSubstr("is aborted"));
  EXPECT_EQ(w.offset(), 1);
}

// The gap is one batch and a marker. The producer's next transaction commits in the same epoch.
TEST(UncleanElection, FitsAMarkerIntoAGapOfTwoEntries) {
  LossWorld w(1, 10'000, 1);
  ASSERT_EQ(w.send(0, "x"), kAccepted);
  w.move_to_segments();
  std::pair<std::string, size_t> end;
  for (const auto& [path, file] : w.world.disk(w.cluster.broker(0)).image().files())
    if (path.starts_with(w.replica(0, "t")->log().directory()) && path.ends_with(".log"))
      end = {path, file->size()};
  w.transact({"y"}, false);
  w.move_to_segments();
  w.transact({"b"}, true);
  w.flip(0, end.first, "", end.second + 20);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("is aborted"));
  EXPECT_EQ(w.read(0), "b");
}

// The snapshot is saved between the last batch and the marker, and their chunk is lost.
TEST_P(GivingUp, ASnapshotFromWithinTheGapMissesNoMarker) {
  LossWorld w(GetParam(), 10'000, 1);
  w.write("a");
  ASSERT_EQ(w.send(0, "x"), kAccepted);
  const LossWorld::Chunks chunks = w.next_chunks();
  for (int i = 0; i < 3; ++i) ASSERT_EQ(w.send(0, "y"), kAccepted);
  w.trim(1);
  w.world.run_for(500_ms);
  w.transact({}, false);
  w.move_to_segments();
  w.transact({"b"}, true);
  w.rot_headers(chunks);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("offsets 2 to 5 are lost"));
  EXPECT_EQ(w.read(0), "b");
}

// The running broker has applied the whole gap, and loads its older snapshot only afterwards.
TEST(UncleanElection, ASnapshotFromWithinTheGapLeavesNoOffsetStaged) {
  LossWorld w(1, 20, 1);
  w.commit_offset(1);
  ASSERT_EQ(w.stage(2), kAccepted);
  const LossWorld::Chunks chunks = w.next_chunks("__consumer_offsets");
  for (int i = 0; i < 22; ++i) ASSERT_EQ(w.stage(3), kAccepted);
  w.world.run_for(500_ms);
  w.transact({}, false);
  w.move_to_segments();
  w.restart();
  w.rot_headers(chunks);
  EXPECT_THAT(w.elect("__consumer_offsets"), HasSubstr("are lost"));
  w.restart();
  EXPECT_EQ(w.replica(0, "__consumer_offsets")->producer_table().oldest_open(), std::nullopt);
  EXPECT_EQ(w.offset(), 1);
}

TEST(UncleanElection, KeepsACommitThatOnlyASnapshotFromWithinTheGapKnows) {
  LossWorld w(1, 10'000, 1);
  w.write("a");
  ASSERT_EQ(w.send(0, "x"), kAccepted);
  const LossWorld::Chunks chunks = w.next_chunks();
  w.transact({"y"}, true);
  w.trim(1);
  w.write("z");
  w.move_to_segments();
  w.write("b");
  w.rot_headers(chunks);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("offsets 2 to 4 are lost"));
  EXPECT_EQ(w.read(0), "xb");
}

// The replica that was away applies the trim together with the abort, and saves a later state.
TEST(UncleanElection, KeepsAnAbortMarkerThatOnlyOneReplicaHasApplied) {
  const uint32_t away = 0;
  LossWorld w(3, 10'000, 1);
  w.write("a");
  w.write("b");
  const LossWorld::Chunks chunks = w.next_chunks();
  w.world.kill(w.cluster.broker(away));
  w.world.run_for(5_s);
  w.trim(1);
  w.world.run_for(1_s);
  w.transact({"x"}, false);
  w.world.restart(w.cluster.broker(away));
  ASSERT_EQ(w.cluster.await_settled(60_s), std::nullopt);
  w.move_to_segments();
  w.transact({"c"}, true);
  w.rot_headers(chunks);
  w.restart();
  // It has not met the damage in its replay, and so can serve as the leader.
  const PartitionKey key = w.replica(away, "t")->key();
  const uint32_t elected = w.cluster.leader_of(key).value();
  w.world.run_fiber(w.cluster.broker(elected), [&](Task&, Runtime&) {
    w.cluster.replica(elected, key)
        ->transfer_leadership(w.cluster.replica(away, key)->raft().self());
  });
  w.world.run_for(2_s);
  ASSERT_EQ(w.leader_of("t"), away);
  EXPECT_NE(w.troubles(), "");
  w.cut_off(away);
  w.world.run_for(10_s);
  w.world.heal();
  w.world.run_for(10_s);
  EXPECT_THAT(w.elect(), HasSubstr("are lost"));
  w.move("t", {away});
  EXPECT_EQ(w.read(0), "bc");
}

TEST(UncleanElection, LeavesNoTransactionOpenThatLayInTwoGaps) {
  LossWorld w(1, 10'000, 1);
  w.write("a");
  w.write("b");
  const LossWorld::Chunks with_batch = w.next_chunks();
  ASSERT_EQ(w.send(0, "x"), kAccepted);
  w.move_to_segments();
  w.write("c");
  const LossWorld::Chunks with_marker = w.next_chunks();
  w.write("y");
  w.trim(1);
  w.transact({}, false);
  w.move_to_segments();
  w.write("d");
  w.rot_headers(with_batch);
  w.rot_headers(with_marker);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("is aborted"));
  EXPECT_EQ(w.read(0), "bcd");
}

// Two idle transactions get the guessed markers, so the first one of "tx" stays open.
TEST_P(GivingUp, TheBeginningOfATransactionDoesNotTurnItsCommitIntoAnAbort) {
  LossWorld w(GetParam(), 10'000, 1);
  for (const char* id : {"second", "third", "tx"}) {
    w.id = id;
    ASSERT_EQ(w.init(), kAccepted);
    ASSERT_EQ(w.send(0, w.id == "tx" ? "a" : "x"), kAccepted);
  }
  const LossWorld::Chunks chunks = w.next_chunks();
  w.transact({}, true);
  ASSERT_EQ(w.send(0, "y"), kAccepted);
  w.move_to_segments();
  ASSERT_EQ(w.send(0, "b"), kAccepted);
  w.move_to_segments();
  w.rot_headers(chunks);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("ends with the producer's next marker"));
  w.transact({"c"}, true);
  EXPECT_EQ(w.read(0), "abc");
}

// The gap is the abort marker of "second", and an idle transaction gets the guess.
TEST(UncleanElection, AStartStillAbortsATransactionWhoseMarkerFindsNoPlace) {
  LossWorld w(1, 10'000, 1);
  for (const char* id : {"tx", "second"}) {
    w.id = id;
    ASSERT_EQ(w.init(), kAccepted);
    ASSERT_EQ(w.send(0, "x"), kAccepted);
  }
  const LossWorld::Chunks chunks = w.next_chunks();
  w.transact({}, false);
  w.move_to_segments();
  w.write("a");
  w.rot_headers(chunks);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("ends with the producer's next marker"));
  w.transact({"b"}, true);
  EXPECT_EQ(w.read(0), "ab");
}

TEST(UncleanElection, UnconfirmedEntriesLeaveAKnownMarkerItsOffsetAndAnIndex) {
  const LogGap gap{LogIndex(5), LogIndex(8), Offset(1), Offset(7), Term(1)};
  LostMarkers markers;
  markers.known[Offset(6)] = {ProducerId(1), ProducerEpoch(0), false, 0};
  const auto displaces = [&](int64_t index, int64_t offset) {
    return displaces_marker({LogIndex(index), Term(1), EntryKind::kBatch, Offset(offset), 1}, gap,
                            markers);
  };
  EXPECT_FALSE(displaces(5, 1));
  EXPECT_TRUE(displaces(6, 2));
  EXPECT_FALSE(displaces(6, 5));
  EXPECT_TRUE(displaces(5, 6));
  markers.known.clear();
  EXPECT_FALSE(displaces(7, 6));
  markers.may_have_begin = true;
  EXPECT_TRUE(displaces(7, 6));
  EXPECT_FALSE(displaces(6, 5));
}

TEST(UncleanElection, LeavesNoTransactionOpenThatLayWithinTheGap) {
  LossWorld w(1, 10'000, 1);
  w.write("a");
  w.write("b");
  const LossWorld::Chunks chunks = w.next_chunks();
  ASSERT_EQ(w.send(0, "x"), kAccepted);
  w.trim(1);
  w.transact({}, false);
  w.move_to_segments();
  w.write("c");
  w.rot_headers(chunks);
  w.restart();
  EXPECT_EQ(w.elect(), "the records at offsets 2 to 3 are lost");
  EXPECT_EQ(w.read(0), "bc");
}

// The guessed marker takes an offset before one that the snapshot has applied.
TEST(UncleanElection, SortsAMissedAbortBeforeAnAppliedOne) {
  LossWorld w(1, 10'000, 1);
  w.write("a");
  w.write("b");
  ASSERT_EQ(w.send(0, "x"), kAccepted);
  const LossWorld::Chunks chunks = w.next_chunks();
  const std::string first = std::exchange(w.id, "other");
  ASSERT_EQ(w.init(), kAccepted);
  w.transact({"y"}, false);
  w.trim(1);
  w.write("z");
  w.id = first;
  for (int tries = 0; w.init() != kAccepted; w.world.run_for(100_ms)) ASSERT_LT(++tries, 100);
  w.move_to_segments();
  w.transact({"c"}, true);
  w.rot_headers(chunks);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("is aborted"));
  EXPECT_EQ(w.read(0), "bc");
  w.trim(2);
  w.restart();
  EXPECT_EQ(w.troubles(), "");
  EXPECT_EQ(w.read(0), "c");
}

TEST(UncleanElection, FitsAGuessBesideAKnownMarkerButNotIntoTheNextTransaction) {
  const LogGap gap{LogIndex(5), LogIndex(8), Offset(10), Offset(17), Term(1)};
  LostMarkers markers;
  markers.may_have_queues = false;
  markers.known[Offset(15)] = {ProducerId(1), ProducerEpoch(0), false, 0};
  markers.possible.push_back({ProducerId(2), ProducerEpoch(0), false, 0});
  EXPECT_EQ(make_stand_ins(gap, markers).value().markers_placed, 1u);
  markers.ended_before[ProducerId(2)] = Offset(16);
  EXPECT_EQ(make_stand_ins(gap, markers).value().markers_placed, 0u);
}

// With queues, a marker that is only possible leaves the last index to a kGiveUp.
TEST(UncleanElection, PlacesACertainMarkerInAPartitionWithQueues) {
  const LogGap gap{LogIndex(5), LogIndex(7), Offset(3), Offset(5), Term(1)};
  LostMarkers markers;
  markers.possible.push_back({ProducerId(1), ProducerEpoch(0), false, 0});
  EXPECT_EQ(make_stand_ins(gap, markers).value().markers_placed, 0u);
  markers.certain = 1;
  EXPECT_EQ(make_stand_ins(gap, markers).value().markers_placed, 1u);
}

// The gap is an abort marker. The next transaction adds the partition, and commits without a batch.
TEST(UncleanElection, TakesTheCommitOfALaterEpochAsProofOfALostMarker) {
  LossWorld w(1, 10'000, 1);
  w.commit_offset(1);
  ASSERT_EQ(w.stage(2), kAccepted);
  w.transact({}, false);
  for (int i = 0; i < 2; ++i) ASSERT_EQ(w.init(), kAccepted);
  const protocol::AddOffsetsToTxnRequest add{w.id, w.producer.producer, w.producer.epoch, "g"};
  ASSERT_EQ(w.ask(0, add, 3).error_code, kAccepted);
  w.transact({}, true);
  w.move_to_segments();
  w.flip_everywhere(".log", std::string_view("\x08\0\0\0\0\x0c", 6));
  EXPECT_THAT(w.elect("__consumer_offsets"), HasSubstr("is aborted"));
  EXPECT_EQ(w.offset(), 1);
}

// Two transactions are open at a gap of one entry, and both producers go on in their epochs.
TEST(UncleanElection, GivesTheOnlyMarkerToTheTransactionThatHasEnded) {
  LossWorld w(1, 10'000, 1);
  ASSERT_EQ(w.stage(1), kAccepted);
  const txn::Identity first = w.producer;
  w.id = "other";
  ASSERT_EQ(w.init(), kAccepted);
  for (const bool commits : {false, true}) {
    ASSERT_EQ(w.stage(2), kAccepted);
    w.transact({}, commits);
  }
  w.id = "tx";
  const ProducerId ended = std::exchange(w.producer, first).producer;
  ASSERT_EQ(w.stage(3), kAccepted);
  w.move_to_segments();
  w.flip_everywhere(".log", std::string_view("\x08\0\0\0\0\x0c", 6));
  EXPECT_THAT(w.elect("__consumer_offsets"),
              HasSubstr(fmt::format("producer {} had open at offset 2 is aborted", ended.value)));
}

TEST_P(GivingUp, ACompactedBatchKeepsTheOthers) {
  for (const char* lost : {"MIDDLE", "LAST"}) {
    LossWorld w(GetParam());
    w.write_compacted({"FIRST", "MIDDLE", "LAST"});
    w.flip_everywhere(".compacted", lost);
    EXPECT_THAT(w.elect("c"), HasSubstr(lost[0] == 'M' ? "offsets 1 to 1" : "offsets 2 to 2"));
    w.restart();
    EXPECT_THAT(w.fetch_compacted(), HasSubstr(lost[0] == 'M' ? "LAST" : "MIDDLE"));
  }
}

TEST_P(GivingUp, TheMetadataEndsAtTheDamage) {
  LossWorld w(GetParam());
  w.write("a");
  w.move_to_segments();
  w.create_topic("ROTS");
  w.move_to_segments();
  w.flip_everywhere(".log", "ROTS");
  ASSERT_FALSE(w.cluster.serving(0));
  EXPECT_THAT(w.log_lines("waits for a repair"), testing::Contains(HasSubstr("--unclean")));
  for (uint32_t i = 0; i < GetParam(); ++i) w.cluster.set_unclean(i, true);
  w.restart();
  for (uint32_t i = 0; i < GetParam(); ++i) ASSERT_TRUE(w.has_topic("t", i));
  EXPECT_FALSE(w.has_topic("ROTS"));
  EXPECT_FALSE(w.log_lines("the changes of the metadata in entries").empty());
  EXPECT_FALSE(w.log_lines("check users and access rules").empty());
  EXPECT_FALSE(w.log_lines("taffrail.retention.paused").empty());
  EXPECT_EQ(w.read(0), "a");
  w.create_topic("later");
}

TEST_P(GivingUp, IsNotNeededForMetadataThatASnapshotCovers) {
  LossWorld w(GetParam(), 30);
  w.create_topic("ROTS");
  w.move_to_segments();
  for (int i = 0; !w.cluster.replica(0, kMetadataPartition)->log().snapshot().id(); ++i)
    w.create_topic("kept" + std::to_string(i));
  w.flip_everywhere(".log", "ROTS");
  ASSERT_TRUE(w.has_topic("ROTS"));
  w.world.run_fiber(w.cluster.broker(0), [&](Task& task, Runtime&) {
    Log& log = *w.cluster.node(0)->context().store()->find_log(kMetadataPartition);
    EXPECT_TRUE(log.scrub(task, log.first_index(), 1_GiB));
  });
  w.world.run_for(5_s);
  EXPECT_EQ(w.cluster.replica(0, kMetadataPartition)->trouble(), "");
}

TEST_P(GivingUp, TheSnapshotOfTheMetadataStartsAnEmptyCluster) {
  LossWorld w(GetParam(), 2);
  for (uint32_t i = 0; i < GetParam(); ++i) w.cluster.set_unclean(i, true);
  w.flip_everywhere(kMetadataPartition.text() + "/snapshot", "", 40);
  ASSERT_TRUE(w.cluster.await_serving(30_s));
  EXPECT_FALSE(w.has_topic("t"));
  w.create_topic("later");
}

TEST(UncleanElection, GivesUpNothingThatAStoppedReplicaMayHold) {
  LossWorld w(3);
  w.write("ROTS");
  w.move_to_segments();
  w.world.kill(w.cluster.broker(2));
  for (const uint32_t i : {0U, 1U}) w.flip(i, ".log", "ROTS");
  for (const uint32_t i : {0U, 1U}) w.world.restart(w.cluster.broker(i));
  w.world.run_for(20_s);
  EXPECT_THAT(w.elect("t", protocol::ErrorCode::kEligibleLeadersNotAvailable),
              HasSubstr("broker 3 may hold"));
  w.world.restart(w.cluster.broker(2));
  w.world.run_for(20_s);
  EXPECT_EQ(w.read(0), "ROTS");
}

TEST(UncleanElection, GivesUpNoEntryThatADamagedChunkElsewhereHolds) {
  LossWorld w(3);
  const std::vector<std::string> values{"FIRST", "SECOND", "THIRD", "ROTS", "LAST"};
  for (const std::string& value : values) w.write(value);
  w.move_to_segments();
  for (uint32_t i = 0; i < 3; ++i) w.flip(i, ".log", values[i]);
  w.flip_everywhere(".log", "ROTS");
  EXPECT_EQ(w.elect(), "the records at offsets 3 to 3 are lost");
  EXPECT_EQ(w.read(0), "FIRSTSECONDTHIRDLAST");
}

// The replicas still know the three terms of the chunk when its header rots.
TEST_P(GivingUp, AChunkOfSeveralTermsIsReplacedOnAllReplicas) {
  LossWorld w(GetParam());
  w.write("a");
  const LossWorld::Chunks chunks = w.next_chunks();
  for (int term = 0; term < 3; ++term) {
    w.write("x");
    if (term < 2) w.restart();
  }
  w.move_to_segments();
  w.restart();
  w.write("b");
  w.move_to_segments();
  w.rot_headers(chunks);
  EXPECT_EQ(w.elect(), "the records at offsets 1 to 3 are lost");
  w.restart();
  EXPECT_EQ(w.troubles(), "");
  EXPECT_EQ(w.read(0), "ab");
}

TEST(UncleanElection, KeepsASurvivingQueueThroughTheNextMove) {
  LossWorld w(3);
  w.create_topic("q");
  const uint32_t first = w.leader_of("q");
  const LossWorld::Chunks chunks = w.next_chunks("q");
  w.world.run_fiber(w.cluster.broker(first), [&](Task& task, Runtime&) {
    EXPECT_TRUE(w.replica(first, "q")->queues().order(task, {.group = "g", .serial = 7}));
  });
  w.move_to_segments();
  // These records push the queue's entry out of the broker's memory.
  for (int i = 0; i < 600; ++i) w.write(std::string(10'000, 'x'));
  w.rot_headers(chunks);
  EXPECT_THAT(w.elect("q"), HasSubstr("held no records"));
  const uint32_t next = (first + 1) % 3;
  w.move("q", {next});
  const queue::Queue* queue = w.replica(next, "q")->queues().table().find("g");
  ASSERT_NE(queue, nullptr);
  EXPECT_FALSE(queue->lost);
  EXPECT_EQ(queue->serial, 7);
}

TEST(UncleanElection, GivesUpNoStateThatAReplicaInQuarantineHolds) {
  LossWorld w(3);
  for (const char* value : {"a", "b", "c"}) w.write(value);
  w.trim(1);
  const std::string snapshot = w.replica(0, "t")->log().directory() + "/snapshot";
  for (const uint32_t i : {0U, 1U}) w.flip(i, snapshot, "", 40);
  w.world.run_fiber(w.cluster.broker(2), [&](Task&, Runtime&) {
    w.replica(2, "t")->group()->put_in_quarantine("I-R6 match bound", "a test");
  });
  for (const uint32_t i : {0U, 1U}) w.world.restart(w.cluster.broker(i));
  w.world.run_for(20_s);
  EXPECT_THAT(w.elect("t", protocol::ErrorCode::kEligibleLeadersNotAvailable),
              HasSubstr("broker 3 may hold the state"));
  w.restart();
  EXPECT_EQ(w.troubles(), "");
}

// Only the first broker has applied the damaged entry, and a restart would lose that.
TEST(UncleanElection, IsNotNeededWhileAVoterHasAppliedTheMetadata) {
  LossWorld w(3);
  const std::string metadata = w.cluster.replica(0, kMetadataPartition)->log().directory();
  w.create_topic("ROTS");
  w.move_to_segments();
  w.restart();
  w.world.kill(w.cluster.broker(2));
  for (const auto& [path, file] : w.world.disk(w.cluster.broker(0)).image().files())
    if (path.starts_with(metadata) && path.ends_with(".log")) w.rot_headers({{0, {path, 64}}});
  w.flip(1, ".log", "ROTS");
  w.world.run_fiber(w.cluster.broker(0), [&](Task& task, Runtime&) {
    Log& log = *w.cluster.node(0)->context().store()->find_log(kMetadataPartition);
    EXPECT_EQ(log.scrub(task, log.first_index(), 1_GiB).value().bad, 1U);
  });
  w.cluster.set_unclean(1, true);
  w.world.restart(w.cluster.broker(1));
  w.world.run_for(30_s);
  EXPECT_TRUE(w.has_topic("ROTS", 1));
  EXPECT_THAT(w.log_lines("the changes of the metadata in entries"), testing::IsEmpty());
}

TEST_P(GivingUp, ASnapshotAndACompactedBatchKeepTheOtherRecords) {
  LossWorld w(GetParam());
  w.write_compacted({"FIRST", "MIDDLE", "LAST"});
  const std::string snapshot = w.replica(0, "c")->log().directory() + "/snapshot";
  for (uint32_t i = 0; i < GetParam(); ++i) w.flip(i, snapshot, "", 40);
  w.flip_everywhere(".compacted", "MIDDLE");
  EXPECT_THAT(w.elect("c"), HasSubstr("offsets 1 to 1"));
  w.restart();
  EXPECT_THAT(w.fetch_compacted(), testing::AllOf(HasSubstr("FIRST"), HasSubstr("LAST")));
}

// The third replica ends inside the damaged chunk, and forgets at its start what is committed.
TEST(UncleanElection, KeepsTheCopyOfALaggingReplicaWhoseTermIsHidden) {
  LossWorld w(3);
  w.write("a");
  LossWorld::Chunks chunks = w.next_chunks();
  chunks.erase(2);
  for (const char* value : {"b", "c"}) w.write(value);
  w.world.run_for(100_ms);
  for (uint32_t i = 0; i < 3; ++i) w.world.kill(w.cluster.broker(i));
  for (const uint32_t i : {0U, 1U}) w.world.restart(w.cluster.broker(i));
  w.world.run_for(20_s);
  for (const char* value : {"x", "d"}) {
    w.write(value);
    w.move_to_segments();
  }
  w.rot_headers(chunks);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("the records at offsets 3 to 3 are lost"));
  EXPECT_EQ(w.read(0), "abcd");
  EXPECT_EQ(w.cluster.await_settled(60_s), std::nullopt);
}

// The entry after the first hole proves the lagging replica's copy, although the second hole hides
// a change of the term.
TEST(UncleanElection, KeepsATransactionWhoseCopyIsProvenBetweenTwoHoles) {
  LossWorld w(3);
  w.write("a");
  LossWorld::Chunks first = w.next_chunks();
  w.transact({"b"}, true);
  w.move_to_segments();
  w.write("c");
  LossWorld::Chunks second = w.next_chunks();
  for (uint32_t i = 0; i < 3; ++i) w.world.kill(w.cluster.broker(i));
  for (const uint32_t i : {0U, 1U}) w.world.restart(w.cluster.broker(i));
  w.world.run_for(20_s);
  for (const char* value : {"x", "d"}) {
    w.write(value);
    w.move_to_segments();
  }
  for (LossWorld::Chunks* chunks : {&first, &second}) {
    chunks->erase(2);
    w.rot_headers(*chunks);
  }
  w.restart();
  w.elect();
  EXPECT_EQ(w.read(0), "abcd");
}

TEST(UncleanElection, TakesNoTransactionFromACopyThatMayHaveBeenReplaced) {
  LossWorld w(3);
  w.write("a");
  LossWorld::Chunks chunks = w.next_chunks();
  chunks.erase(2);
  w.write("b");
  ASSERT_EQ(w.send(0, "y"), kAccepted);
  w.world.run_for(100_ms);
  for (uint32_t i = 0; i < 3; ++i) w.world.kill(w.cluster.broker(i));
  for (const uint32_t i : {0U, 1U}) w.world.restart(w.cluster.broker(i));
  w.world.run_for(20_s);
  w.transact({}, false);
  for (const char* value : {"x", "d"}) {
    w.write(value);
    w.move_to_segments();
  }
  w.rot_headers(chunks);
  w.restart();
  EXPECT_THAT(w.elect(), HasSubstr("the records at offsets 2 to 4 are lost"));
  EXPECT_EQ(w.read(0), "abd");
}

TEST(UncleanElection, MergesCompactedFilesThatAreDamagedDifferently) {
  LossWorld w(3);
  const std::vector<std::string> keys{"FIRST", "SECOND", "THIRD", "ROTS", "LAST"};
  w.write_compacted(keys);
  for (uint32_t i = 0; i < 3; ++i) w.flip(i, ".compacted", keys[i]);
  w.flip_everywhere(".compacted", "ROTS");
  EXPECT_EQ(w.elect("c"), "the compacted records at offsets 3 to 3 are lost");
  w.restart();
  const std::string records = w.fetch_compacted();
  for (const std::string& key : keys) EXPECT_EQ(records.contains(key), key != "ROTS") << key;
}

// The third replica stops before any compaction, and misses the tombstone.
TEST(UncleanElection, FillsACompactedFileFromEntriesAndRevivesNoKey) {
  LossWorld w(3);
  w.create_topic("c", 1, 3,
                 {{"cleanup.policy", "compact"},
                  {"delete.retention.ms", "200000"},
                  {"min.compaction.lag.ms", "10000"},
                  {"max.compaction.lag.ms", "10000"}});
  const auto put = [&](std::string_view key, std::optional<ByteView> value) {
    w.run(
        [&](Wire& wire) {
          BatchBuilder batch;
          batch.add(wire.runtime().wall_now().ms, as_bytes(key), value);
          EXPECT_EQ(wire.produce("c", batch.finish()).error_code, kAccepted);
        },
        w.leader_of("c"));
  };
  for (const char* key : {"DELETED", "ROTS"}) put(key, as_bytes("v"));
  w.world.run_for(1_s);
  w.world.kill(w.cluster.broker(2));
  w.world.run_for(5_s);
  put("DELETED", std::nullopt);
  w.world.run_for(30_s);
  for (const uint32_t i : {0U, 1U}) w.flip(i, ".compacted", "ROTS");
  w.restart();
  EXPECT_EQ(w.elect("c"), "");
  w.world.run_for(600_s);
  EXPECT_TRUE(w.fetch_compacted().contains("ROTS"));
  EXPECT_FALSE(w.fetch_compacted().contains("DELETED"));
}

// A follower is down while the others compact the batch that is damaged in its log.
TEST(UncleanElection, ReportsABatchThatSurvivesOnlyAsACompactedCopy) {
  LossWorld w(3);
  w.create_topic("c", 1, 3,
                 {{"cleanup.policy", "compact"},
                  {"min.compaction.lag.ms", "10000"},
                  {"max.compaction.lag.ms", "10000"}});
  for (const std::string_view key : {"ROTS", "KEPT", "LAST"})
    w.run(
        [&](Wire& wire) {
          BatchBuilder batch;
          const int64_t now = wire.runtime().wall_now().ms;
          batch.add(now, key, "v");

          if (key == "KEPT") batch.add(now, "LAST", "old");
          wire.produce("c", batch.finish());
        },
        w.leader_of("c"));
  w.move_to_segments();
  const uint32_t follower = (w.leader_of("c") + 1) % 3;
  w.flip(follower, ".log", "KEPT");
  w.world.run_for(40_s);
  for (const uint32_t i : {1U, 2U}) w.flip((follower + i) % 3, ".compacted", "ROTS");
  w.restart();
  (void)w.troubles("c");
  w.world.run_for(20_s);
  if (w.leader_of("c") != follower) w.elect("c", protocol::ErrorCode::kEligibleLeadersNotAvailable);
  EXPECT_THAT(w.elect("c"), HasSubstr("from offset 1 on, some records survive only"));
  EXPECT_THAT(w.fetch_compacted(), testing::AllOf(HasSubstr("ROTS"), HasSubstr("KEPT")));
}

// The table of groups is rebuilt from the compacted file, once that has been rewritten.
TEST_P(GivingUp, ACoordinatorsSnapshotAndCompactedBatchKeepTheOtherOffsets) {
  const std::string topic(kOffsetsTopic);
  LossWorld w(GetParam());
  protocol::IncrementalAlterConfigsRequest request;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = decltype(resource.resource_type){2};
  resource.resource_name = topic;
  auto& config = resource.configs.emplace_back();
  config.name = "max.compaction.lag.ms";
  config.value = "3000";
  ASSERT_EQ(w.ask(0, request, 1).responses.at(0).error_code, kAccepted);
  w.commit_offset(1, "ROTS", "other");
  ASSERT_EQ(w.init(), kAccepted);
  ASSERT_EQ(w.stage(7), kAccepted);
  ASSERT_EQ(w.commit(), kAccepted);
  w.world.run_for(20_s);
  using namespace std::string_view_literals;
  constexpr std::string_view kCommitMarker =
      "\x08\0\0\0\x01\x0c"sv;  // Its key, between two lengths.
  const std::string snapshot = w.replica(0, topic)->log().directory() + "/snapshot";
  for (uint32_t i = 0; i < GetParam(); ++i) w.flip(i, ".compacted", kCommitMarker);
  for (uint32_t i = 0; i < GetParam(); ++i) w.flip(i, snapshot, "", 40);
  w.flip_everywhere(".compacted", "ROTS");
  EXPECT_THAT(w.elect(topic), HasSubstr("offsets 0 to 0"));
  EXPECT_EQ(w.offset(), 7);
}

TEST(UncleanElection, IsNotNeededWhileALearnerHasTheMetadata) {
  for (const bool in_snapshot : {true, false}) {
    LossWorld w(2, in_snapshot ? 2 : 10'000);
    w.create_topic("ROTS");
    w.move_to_segments();
    if (in_snapshot)
      w.flip(0, kMetadataPartition.text() + "/snapshot", "", 40);
    else
      w.flip(0, ".log", "ROTS");
    w.restart();
    EXPECT_TRUE(w.has_topic("ROTS")) << in_snapshot;
  }
}

struct SoleVoter : testing::Test {
  SoleVoter() {
    w.create_topic("ROTS", 1, 2);
    w.create_topic("orders", 1, 2);
    EXPECT_EQ(w.cluster.replica(0, kMetadataPartition)->configuration().voters.size(), 1U);
    w.flip(0, ".wal", "ROTS");
  }
  LossWorld w{2};
};

TEST_F(SoleVoter, RecoversFromItsLearner) {
  w.world.restart(w.cluster.broker(0));
  w.world.run_for(20_s);
  ASSERT_TRUE(w.has_topic("orders"));
  EXPECT_EQ(w.cluster.replica(1, kMetadataPartition)->trouble(), "");
  w.create_topic("later", 1, 2);
}

TEST_F(SoleVoter, RecoversFromALearnerThatHasRestarted) {
  w.restart();
  EXPECT_TRUE(w.has_topic("orders"));
}

TEST_F(SoleVoter, LeavesASilentLearnerOutOnlyOnAnUncleanStart) {
  w.world.kill(w.cluster.broker(1));
  w.world.restart(w.cluster.broker(0));
  w.world.run_for(30_s);
  EXPECT_FALSE(w.cluster.serving(0));
  EXPECT_THAT(w.log_lines("waits for broker 2"), testing::Contains(HasSubstr("--unclean")));
  w.world.kill(w.cluster.broker(0));
  w.cluster.set_unclean(0, true);
  w.world.restart(w.cluster.broker(0));
  w.world.run_for(30_s);
  EXPECT_TRUE(w.has_topic("t"));
}

}  // namespace
}  // namespace taffrail::test
