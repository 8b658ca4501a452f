// Goal: nothing leaves a log by an old config or a wrong clock, and a replica counts for what it
// holds. Method: one partition on three simulated brokers, with single links cut, single clocks set
// far off, and single snapshots damaged.
#include <gtest/gtest.h>

#include "node/cluster_survey.h"
#include "node/shard/clearances.h"
#include "partition/support/partition_world.h"

namespace taffrail::test {
namespace {

constexpr Duration kMonth = Duration::from_ms(30LL * 86'400'000);

void lead_on(PartitionWorld& w, uint32_t broker) {
  const uint32_t from = *w.leader();
  if (from == broker) return;
  w.on(from, [&](Task&, Runtime&) {
    w.replica(from)->group()->transfer_leadership(w.replica(broker)->group()->raft().self());
  });
  ASSERT_TRUE(w.world.run_until([&] { return w.leader() == broker; }, 10_s));
  w.settle();
}

/// Has a broker lead the partition that does not lead group 0; gives it, and the one that does.
std::pair<uint32_t, uint32_t> lead_apart_from_metadata(PartitionWorld& w) {
  const auto controller =
      static_cast<uint32_t>(w.cluster.node(0)->controller()->leader().value - 1);
  const uint32_t leader = controller == 1 ? 2 : 1;
  lead_on(w, leader);
  return {leader, controller};
}

void cut_link(PartitionWorld& w, uint32_t a, uint32_t b) {
  w.world.block(w.cluster.broker(a), w.cluster.broker(b));
  w.world.block(w.cluster.broker(b), w.cluster.broker(a));
}

TEST(Clearance, TheTimeOfAMajorityIsThatOfNoSingleWrongClock) {
  const auto reached = [](std::vector<WallTime> clocks, size_t witnesses) {
    const auto time = majority_time(std::move(clocks), witnesses);
    return time ? time->reached.ms : -1;
  };
  EXPECT_EQ(reached({{7}}, 1), 7);
  EXPECT_EQ(reached({{7}}, 2), -1);
  EXPECT_EQ(reached({{900}, {7}}, 2), 7);
  EXPECT_EQ(reached({{900}, {7}}, 3), 7);
  EXPECT_EQ(reached({{900}, {7}, {1}}, 3), 7);
  EXPECT_EQ(reached({{900}, {900}, {7}}, 5), 7);
}

TEST(Clearance, ALeaderThatMissedALiftedRetentionDeletesNothing) {
  PartitionWorld w(71, {{"retention.ms", "20000"}});
  const auto [leader, controller] = lead_apart_from_metadata(w);
  ASSERT_FALSE(w.write(leader, timed_batch(w.wall_ms(leader))).has_value());
  cut_link(w, leader, controller);
  w.set("retention.ms", "-1");
  w.world.run_for(60_s);
  ASSERT_EQ(w.replica(leader)->config().retention_ms, 20'000) << "it has not heard of the change";
  w.world.heal();
  w.world.run_for(20_s);
  EXPECT_TRUE(w.starts_at(Offset(0)));
  w.set("retention.ms", "20000");
  EXPECT_TRUE(w.world.run_until([&] { return w.starts_at(Offset(1)); }, 10_s));
}

TEST(Clearance, AReplicaThatMissedAnotherPolicyCompactsNothing) {
  PartitionWorld w(72, {{"cleanup.policy", "compact"}});
  const auto [leader, controller] = lead_apart_from_metadata(w);
  cut_link(w, leader, controller);
  w.set("cleanup.policy", "delete");
  w.world.run_for(2_s);
  for (int i = 0; i < 60; ++i)
    ASSERT_FALSE(w.write(leader, timed_batch(w.wall_ms(leader), 500)).has_value());
  w.world.run_for(20_s);
  ASSERT_TRUE(w.replica(leader)->config().compacted) << "it has not heard of the change";
  EXPECT_EQ(w.replica(leader)->log().compacted(), nullptr);
}

TEST(Clearance, ALeaderWhoseClockIsAheadDeletesNothing) {
  PartitionWorld w(73);
  const uint32_t leader = *w.leader();
  ASSERT_FALSE(w.write(leader, timed_batch(w.wall_ms(leader))).has_value());
  w.world.jump_clock(w.cluster.broker(leader), kMonth);
  w.world.run_for(20_s);
  EXPECT_TRUE(w.starts_at(Offset(0)));
  w.world.jump_clock(w.cluster.broker((leader + 1) % 3), kMonth);
  EXPECT_TRUE(w.world.run_until([&] { return w.starts_at(Offset(1)); }, 10_s));
}

TEST(Clearance, WhatALeaderWithASlowClockStampedIsNotOld) {
  PartitionWorld w(74, {{"message.timestamp.type", "LogAppendTime"}});
  const uint32_t leader = *w.leader();
  w.world.jump_clock(w.cluster.broker(leader), kMonth * -1);
  ASSERT_FALSE(w.write(leader, timed_batch(0)).has_value());
  lead_on(w, (leader + 1) % 3);
  w.world.run_for(10_s);
  EXPECT_TRUE(w.starts_at(Offset(0)));
}

TEST(Clearance, WhatASlowClockStampsAfterAStartWithoutAThirdBrokerIsNotOld) {
  PartitionWorld w(83, {{"message.timestamp.type", "LogAppendTime"}});
  w.world.kill(w.cluster.broker(2));
  w.world.kill(w.cluster.broker(0));
  w.world.jump_clock(w.cluster.broker(0), kMonth * -1);
  w.world.restart(w.cluster.broker(0));
  w.world.run_for(10_s);
  if (w.leader() == 1u)
    w.on(1, [&](Task&, Runtime&) {
      w.replica(1)->group()->transfer_leadership(w.replica(0)->group()->raft().self());
    });
  ASSERT_TRUE(w.world.run_until([&] { return w.leader() == 0u; }, 10_s));
  ASSERT_FALSE(w.write(0, timed_batch(0)).has_value());
  w.world.restart(w.cluster.broker(2));
  w.world.jump_clock(w.cluster.broker(0), kMonth);
  w.world.run_for(30_s);
  EXPECT_TRUE(w.starts_at(Offset(0)));
}

/// Runs `body` with clearances whose questions `answer` answers, given the right time.
void with_clearances(const std::function<Result<std::optional<MajorityTime>>(WallTime)>& answer,
                     const std::function<void(Task&, Runtime&, ShardClearances&)>& body) {
  PartitionWorld w(84);
  w.on(0, [&](Task& task, Runtime& runtime) {
    ShardClearances clearances(runtime, [&](Task&, bool) { return answer(runtime.wall_now()); });
    Scope scope;
    runtime.spawn(scope, "clearances", [&](Task& t) { clearances.run(t); });
    clearances.learn_time();
    body(task, runtime, clearances);
    scope.cancel();
    scope.join(task);
  });
}

TEST(Clearance, AFastClockDoesNotMoveTheStampsOfABrokerThatKnewTheTime) {
  int64_t ahead_ms = 0;
  with_clearances(
      [&](WallTime now) { return std::optional(MajorityTime{now, {now.ms + ahead_ms}}); },
      [&](Task& task, Runtime& runtime, ShardClearances& clearances) {
        ASSERT_TRUE(clearances.obtain(task).has_value());
        ahead_ms = kMonth.ms();
        const Result<Clearance> disputed = clearances.obtain(task);
        ASSERT_TRUE(disputed.has_value());
        EXPECT_LE(disputed->time.ms, runtime.wall_now().ms);
        EXPECT_EQ(clearances.stamp().ms, runtime.wall_now().ms);
      });
}

TEST(Clearance, ABrokerThatStartsBesideAFastClockStampsLateUntilTheClocksAgree) {
  int64_t ahead_ms = kMonth.ms();
  with_clearances(
      [&](WallTime now) { return std::optional(MajorityTime{now, {now.ms + ahead_ms}}); },
      [&](Task& task, Runtime& runtime, ShardClearances& clearances) {
        const Result<Clearance> disputed = clearances.obtain(task);
        ASSERT_TRUE(disputed.has_value());
        EXPECT_LE(disputed->time.ms, runtime.wall_now().ms);
        EXPECT_GT(clearances.stamp().ms, runtime.wall_now().ms + kMonth.ms() / 2);
        ahead_ms = 0;
        ASSERT_TRUE(runtime.sleep_for(task, 6_s));
        EXPECT_EQ(clearances.stamp().ms, runtime.wall_now().ms);
      });
}

TEST(Clearance, AFailedQuestionForTheTimeIsRepeatedBeforeClientsAreAccepted) {
  int failures = 3;
  with_clearances(
      [&](WallTime now) -> Result<std::optional<MajorityTime>> {
        if (failures-- > 0) return fail(Errc::kUnavailable);
        return MajorityTime{now, now};
      },
      [&](Task& task, Runtime& runtime, ShardClearances& clearances) {
        EXPECT_TRUE(clearances.time_tried().wait(task, runtime.now() + 1_s));
        EXPECT_TRUE(clearances.ceiling().has_value());
      });
}

TEST(Clearance, ALeaderWithASlowClockDoesNotAgeRecordsWithoutATime) {
  PartitionWorld w(82, {{"retention.ms", "60000"}});
  const uint32_t first = *w.leader();
  const uint32_t slow = (first + 1) % 3;
  ASSERT_FALSE(w.write(first, timed_batch(0)).has_value());
  ASSERT_TRUE(w.world.run_until([&] { return w.starts_at(Offset(1)); }, 10_s));
  ASSERT_GT(w.replica(first)->log().first_index(), LogIndex(1)) << "no earlier date is left";
  ASSERT_FALSE(w.write(first, timed_batch(-1)).has_value());
  w.world.jump_clock(w.cluster.broker(slow), kMonth * -1);
  lead_on(w, slow);
  lead_on(w, first);
  w.world.run_for(50_s);
  EXPECT_TRUE(w.starts_at(Offset(1)));
  EXPECT_TRUE(w.world.run_until([&] { return w.starts_at(Offset(2)); }, 15_s));
}

TEST(InSync, EndsWithABrokenLinkForAReplicaThatLacksEntries) {
  PartitionWorld w(75);
  const uint32_t leader = *w.leader();
  ASSERT_FALSE(w.write(leader, timed_batch(-1)).has_value());
  w.settle();
  w.world.kill(w.cluster.broker((leader + 1) % 3));
  w.world.run_for(200_ms);
  ASSERT_FALSE(w.write(leader, timed_batch(-1)).has_value());
  EXPECT_EQ(w.replica(leader)->in_sync().size(), 2u);
}

TEST(InSync, ANewLeaderCountsOnlyWhoHasAnsweredAndTakesWritesAtOnce) {
  PartitionWorld w(76, {{"min.insync.replicas", "2"}});
  const uint32_t old = *w.leader();
  ASSERT_FALSE(w.write(old, timed_batch(-1)).has_value());
  w.world.kill(w.cluster.broker(old));
  const uint32_t leader = w.await_leader_but(old);
  ASSERT_FALSE(w.write(leader, timed_batch(-1)).has_value());
  EXPECT_EQ(w.replica(leader)->in_sync().size(), 2u);
}

void stop_all_and_rot_snapshot(PartitionWorld& w, uint32_t rotten) {
  // Without a saved image a broker that starts alone knows no topics.
  w.on(rotten, [&](Task& task, Runtime&) {
    auto& controller = static_cast<Controller&>(w.cluster.node(rotten)->context().controller());
    ASSERT_TRUE(controller.save_image(task).has_value());
  });
  const std::string snapshot = w.replica(rotten)->key().text() + "/snapshot";
  for (uint32_t i = 0; i < 3; ++i) w.world.kill(w.cluster.broker(i));
  sim::DiskImage& image = w.world.disk(w.cluster.broker(rotten)).image();
  for (const auto& [name, file] : image.files())
    if (name.find(snapshot) != std::string::npos)
      sim::DiskImage::rot(**image.find(name), 0, 16, w.world.stream(sim::StreamKind::kWorkload, 9));
}

TEST(Standby, AReplicaWithADamagedSnapshotVotes) {
  PartitionWorld w(77, {{"retention.bytes", "20000"}});
  const uint32_t leader = *w.leader();
  const uint32_t rotten = (leader + 1) % 3;
  const uint32_t whole = (leader + 2) % 3;
  for (int32_t i = 0; i < 150; ++i)
    ASSERT_FALSE(w.write(leader, producer_batch(1, 0, i, 500)).has_value()) << i;
  w.world.run_for(10_s);
  ASSERT_GT(w.replica(rotten)->log().first_index(), LogIndex(20));
  stop_all_and_rot_snapshot(w, rotten);
  w.world.restart(w.cluster.broker(rotten));
  w.world.run_for(2_s);
  // The old leader stays down, so the next one needs the vote of the damaged replica.
  w.world.restart(w.cluster.broker(whole));
  ASSERT_TRUE(w.world.run_until([&] { return w.leader().has_value(); }, 20_s));
  EXPECT_FALSE(w.write(*w.leader(), producer_batch(1, 0, 150)).has_value());
  w.world.run_for(2_s);
  EXPECT_EQ(w.replica(rotten)->producer_table().applied(),
            w.replica(whole)->producer_table().applied());
}

TEST(Standby, ALeaderAsksPastAReplicaWhoseTableIsTooOld) {
  PartitionWorld w(79, {{"retention.bytes", "20000"}});
  const uint32_t rotten = *w.leader();
  const uint32_t behind = rotten == 0 ? 1 : 0;  // It is asked first.
  const uint32_t whole = 3 - rotten - behind;
  w.world.kill(w.cluster.broker(behind));
  w.world.run_for(3_s);
  for (int32_t i = 0; i < 150; ++i)
    ASSERT_FALSE(w.write(rotten, producer_batch(1, 0, i, 500)).has_value()) << i;
  w.world.run_for(10_s);
  stop_all_and_rot_snapshot(w, rotten);
  for (const uint32_t broker : {rotten, behind}) w.world.restart(w.cluster.broker(broker));
  w.world.run_for(15_s);
  w.world.restart(w.cluster.broker(whole));
  ASSERT_EQ(w.cluster.await_settled(30_s), std::nullopt);
  EXPECT_FALSE(w.write(*w.leader(), producer_batch(1, 0, 150)).has_value());
}

TEST(FirstBatches, NonePassesOneThatAnotherLeaderRefused) {
  PartitionWorld w(78, {{"max.message.bytes", "1000"}});
  const uint32_t first = *w.leader();
  ASSERT_TRUE(w.write(first, producer_batch(1, 0, 0, 2000)).has_value());
  const uint32_t second = (first + 1) % 3;
  lead_on(w, second);
  const auto send = [&](const Slice& batch) {
    Faulty<Appended> result;
    w.on(second, [&](Task&, Runtime&) {
      result = std::get<0>(w.replica(second)->begin_append(batch, Acks::kAll, true));
    });
    return result ? std::nullopt : std::optional(result.error().what);
  };
  EXPECT_EQ(send(producer_batch(1, 0, 1)), PartitionFault::kUnverified);
  // The client retries in order, and its first batch is refused again.
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(send(producer_batch(1, 0, 0, 2000)), PartitionFault::kBatch);
    EXPECT_EQ(send(producer_batch(1, 0, 1)), PartitionFault::kOutOfOrderSequence);
  }
  // The next leader has seen none of this.
  lead_on(w, first);
  ASSERT_TRUE(w.write(first, producer_batch(1, 0, 1)).has_value());
  EXPECT_FALSE(w.write(first, producer_batch(1, 0, 0)).has_value());
  EXPECT_FALSE(w.write(first, producer_batch(1, 0, 1)).has_value());
}

// No broker can tell a new topic from one that was deleted before its start and created again.
TEST(FirstBatches, NonePassesOneThatFoundTheQueueFull) {
  PartitionWorld w(82, {{"max.message.bytes", "100000000"}}, 10'000, 64_MiB, 1_GiB);
  const uint32_t leader = *w.leader();
  const auto send = [&](const Slice& batch) {
    const auto result = std::get<0>(w.replica(leader)->begin_append(batch, Acks::kAll, true));
    return result ? std::nullopt : std::optional(result.error().what);
  };
  w.on(leader, [&](Task&, Runtime&) {
    EXPECT_EQ(send(timed_batch(-1, 31_MiB)), std::nullopt);
    EXPECT_EQ(send(producer_batch(1, 0, 0, 2_MiB)), PartitionFault::kOverloaded);
    for (int i = 0; i < 2; ++i)
      EXPECT_EQ(send(producer_batch(1, 0, 1)), PartitionFault::kOutOfOrderSequence);
  });
  w.world.run_for(10_s);
  EXPECT_FALSE(w.write(leader, producer_batch(1, 0, 0, 2_MiB)).has_value());
  EXPECT_FALSE(w.write(leader, producer_batch(1, 0, 1)).has_value());
}

TEST(FirstBatches, AProducerOfAnEarlierTopicOfTheNameGoesOn) {
  PartitionWorld w(85);
  const auto fault = w.write(*w.leader(), producer_batch(1, 0, 30));
  ASSERT_TRUE(fault.has_value());
  EXPECT_EQ(fault->what, PartitionFault::kUnverified);
  EXPECT_FALSE(w.write(*w.leader(), producer_batch(1, 0, 30)).has_value());
}

TEST(FirstBatches, AProducerThatMayHaveExpiredGoesOnWithItsLowestSequence) {
  PartitionWorld w(79);
  for (uint32_t i = 0; i < 3; ++i) w.world.kill(w.cluster.broker(i));
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  ASSERT_TRUE(w.cluster.await_serving(30_s));
  w.settle();
  const auto send = [&](int32_t sequence) {
    const auto fault = w.write(*w.leader(), producer_batch(1, 0, sequence));
    return fault ? std::optional(fault->what) : std::nullopt;
  };
  EXPECT_EQ(send(6), PartitionFault::kUnverified);
  EXPECT_EQ(send(5), PartitionFault::kUnverified);
  EXPECT_EQ(send(6), PartitionFault::kOutOfOrderSequence);
  EXPECT_EQ(send(5), std::nullopt);
  EXPECT_EQ(send(6), std::nullopt);
}

TEST(LargeBatches, AreTakenAlthoughTheQueueIsSmaller) {
  PartitionWorld w(80, {{"max.message.bytes", "100000000"}}, 10'000, 64_MiB, 1_GiB);
  EXPECT_FALSE(w.write(*w.leader(), timed_batch(-1, 33_MiB), nullptr, 60_s).has_value());
}

TEST(CompressedBatches, AreCheckedRecordByRecord) {
  PartitionWorld w(81);
  const auto produce = [&](const Slice& batch) {
    Faulty<Appended> result;
    w.on(*w.leader(), [&](Task& task, Runtime&) {
      auto begun = w.replica(*w.leader())->begin_append(batch, Acks::kAll, true);
      if (auto* at_once = std::get_if<0>(&begun)) return void(result = *at_once);
      ASSERT_TRUE(std::get<1>(begun)->done.wait(task).has_value());
      result = *std::get<1>(begun)->result;
    });
    return result;
  };
  for (const Codec codec : {Codec::kGzip, Codec::kSnappy, Codec::kLz4, Codec::kZstd}) {
    SCOPED_TRACE(codec_name(codec));
    // Records within one piece, across pieces, and too long to be checked in one turn.
    for (const size_t size : {size_t{10}, size_t{65'530}, size_t{5'000'000}}) {
      const std::string value(size, 'v');
      const RecordHeader header{as_bytes("name"), as_bytes("value")};
      BatchBuilder good({.codec = codec});
      for (int32_t i = 0; i < 3; ++i) good.add(1, {}, as_bytes(value), {&header, 1});
      const auto taken = produce(good.finish());
      EXPECT_TRUE(taken.has_value()) << size << ": " << taken.error().message;
      BatchBuilder leaping({.codec = codec});
      for (const int32_t delta : {0, 1, 1000}) leaping.add_at(delta, 1, {}, as_bytes(value));
      // The header is made to claim the offsets 0 to 2.
      const Slice forged = leaping.finish();
      constexpr size_t kLastOffsetDeltaEnd = 27;
      forged.mutable_view()[kLastOffsetDeltaEnd - 2] = 0;
      forged.mutable_view()[kLastOffsetDeltaEnd - 1] = 2;
      set_max_timestamp(forged.mutable_view(), 2);  // It renews the checksum.
      const auto refused = produce(forged);
      ASSERT_FALSE(refused.has_value()) << size;
      EXPECT_EQ(refused.error().batch.fault, BatchFault::kInvalidRecord);
    }
  }
}

}  // namespace
}  // namespace taffrail::test
