// Goal: a partition takes only what its role allows, keeps a source's offsets, and deletes nothing
// without the source's evidence. Method: three simulated replicas, and batches made by hand.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "mirror/support/mirrored_partition.h"
#include "partition/command.h"

namespace taffrail::test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST_F(MirroredPartition, KeepsOffsetsAndShowsOnlyATrailingFiller) {
  constexpr int64_t kFar = 5'000'000'000;
  follow();
  EXPECT_FALSE(copy({at(0), at(1, empty(3)), at(9), at(kFar, timed_batch(5), 4)}));
  EXPECT_FALSE(copy({at(9), at(kFar, empty(3)), at(kFar + 3).sub(0, 30)}));
  EXPECT_EQ(end(), kFar + 3);
  EXPECT_THAT(fetch(0, 1_MiB), ElementsAre(0, 9, kFar, kFar + 1));
  EXPECT_THAT(fetch(1, 1), ElementsAre(9));
  EXPECT_THAT(fetch(10, 1), ElementsAre(kFar));
  EXPECT_TRUE(mirroring().may_have_fillers(Offset(kFar + 2)));
  EXPECT_FALSE(mirroring().may_have_fillers(Offset(kFar + 3)));
  const MirrorState before = state();
  EXPECT_EQ(std::tuple(before.previous_epoch, before.source_epoch, before.epoch_start),
            std::tuple(3, 4, Offset(kFar)));
  cut_power();
  EXPECT_EQ(state(), before);
  on(*leader(), [&](Task& task, Runtime&) {
    const Mirroring::LastBatch last = mirroring().last_batch(task, ticket()).value().value();
    EXPECT_EQ(last.base, Offset(kFar));
    EXPECT_EQ(last.crc, BatchView::of(timed_batch(5))->crc());
  });
}

TEST_F(MirroredPartition, RefusesDamagedBatchesAndStopsAtForeignOnes) {
  follow();
  const Slice damaged = at(1);
  damaged.mutable_view().back() ^= 1;
  EXPECT_EQ(copy({at(0), damaged}), kBatch);
  EXPECT_EQ(copy({at(INT64_MAX / 2)}), kBatch);
  EXPECT_EQ(copy({at(-5)}), kBatch);
  EXPECT_EQ(copy({at(65), at(2)}), kBatch);
  const Slice old = at(1);
  old.mutable_view()[BatchLayout::kMagic] = 1;
  EXPECT_EQ(copy({old}), kReadOnly);
  EXPECT_EQ(state().stop, MirrorStop::kOldFormat);
  change(Kind::kResume);
  EXPECT_EQ(copy({at(0, transactional_batch(1, 0, 0, 2))}), kReadOnly);
  change(Kind::kResume);
  EXPECT_EQ(state().stop, MirrorStop::kDiverged);
  EXPECT_EQ(copy({at(1)}), kReadOnly);
  EXPECT_EQ(end(), 1);
}

TEST_F(MirroredPartition, TakesNothingLocalWhileItFollows) {
  follow();
  EXPECT_FALSE(copy({at(0, producer_batch(1, 0, 0)), at(1, transactional_batch(2, 0, 0))}));
  EXPECT_THAT(write(*leader(), timed_batch(1)).value().message, testing::HasSubstr("mirror east"));
  EXPECT_EQ(produce(producer_batch(1, 0, 0)), kReadOnly);
  EXPECT_EQ(join(3), kReadOnly);
  EXPECT_EQ(delete_below(1), kReadOnly);
  commit(2);
  const LogIndex last = led().log().last_index();
  world.run_for(70_s);
  EXPECT_EQ(led().log().last_index(), last);
  EXPECT_EQ(end(), 2);
  EXPECT_THAT(committed_records(), ElementsAre(0));
}

TEST_F(MirroredPartition, ASealAdmitsOnlyDuplicatesAndTheMarkersOfOpenTransactions) {
  EXPECT_FALSE(produce(producer_batch(1, 0, 0)));
  EXPECT_FALSE(join(2));
  EXPECT_FALSE(join(3));
  EXPECT_FALSE(produce(transactional_batch(2, 0, 0)));
  change(Kind::kSeal);
  EXPECT_FALSE(produce(producer_batch(1, 0, 0)));
  EXPECT_EQ(produce(producer_batch(1, 0, 1)), kReadOnly);
  EXPECT_EQ(produce(transactional_batch(2, 0, 1)), kReadOnly);
  commit(3);
  EXPECT_EQ(end(), 2);
  commit(2);
  EXPECT_THAT(committed_records(), ElementsAre(0, 1));
  change(Kind::kUnseal);
  EXPECT_EQ(produce(transactional_batch(3, 0, 0)), kUnverified);
  EXPECT_FALSE(produce(producer_batch(1, 0, 0)));
  EXPECT_FALSE(produce(producer_batch(1, 0, 1)));
  EXPECT_EQ(end(), 4);
}

TEST_F(MirroredPartition, ANewLeaderObeysASealThatItHasNotApplied) {
  fail_over_while_becoming(MirrorRole::kSealed);
  EXPECT_EQ(refusal(mirroring().refuse_write()), kReadOnly);
}

TEST_F(MirroredPartition, ANewLeaderTakesNothingUntilItHasAppliedAPromotion) {
  follow();
  EXPECT_FALSE(copy({at(0, producer_batch(1, 0, 0))}));
  fail_over_while_becoming(MirrorRole::kWritable);
  EXPECT_FALSE(mirroring().ticket());
  EXPECT_EQ(refusal(mirroring().refuse_batch(*BatchView::of(producer_batch(1, 0, 0)))),
            kOverloaded);
  world.run_for(1_s);
  EXPECT_THAT(led().producers(), IsEmpty());
}

TEST_F(MirroredPartition, WideGapsSurviveSegmentsAndCompaction) {
  compact("100000");
  follow();
  std::vector<int64_t> offsets;
  for (int64_t i = 1; i <= 4; ++i)
    EXPECT_FALSE(copy({at(offsets.emplace_back(i << 33), timed_batch(1000, 9000))}));
  cut_power();
  EXPECT_FALSE(led().log().segments().empty());
  EXPECT_EQ(committed_records(), offsets);
  EXPECT_THAT(fetch(offsets[1] + 12'345, 1), ElementsAre(offsets[2]));
  complete(0, end());
  world.run_for(10_s);
  EXPECT_THAT(committed_records(), ElementsAre(offsets.back()));
}

TEST_F(MirroredPartition, ASealPausesRetention) {
  EXPECT_FALSE(produce(timed_batch(wall_ms(0))));
  change(Kind::kSeal);
  set("retention.ms", "1");
  world.run_for(5_s);
  EXPECT_TRUE(starts_at(Offset(0)));
  change(Kind::kUnseal, 5_s);
  EXPECT_TRUE(starts_at(Offset(1)));
}

class InterruptedFork : public MirroredPartition, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(AfterMicroseconds, InterruptedFork,
                         testing::Values(0, 300, 1000, 3000, 10'000, 500'000));

TEST_P(InterruptedFork, AbortsOpenTransactionsOnceAndForgetsProducers) {
  follow();
  EXPECT_FALSE(copy({at(0, producer_batch(1, 0, 0)), at(1, transactional_batch(2, 5, 0)),
                     at(2, transactional_batch(3, 0, 0))}));
  change(Kind::kPromote, Duration{GetParam() * int64_t{1000}});
  cut_power();
  EXPECT_EQ(std::pair(state().fork_stable, state().fork), std::pair(Offset(1), Offset(3)));
  EXPECT_FALSE(produce(producer_batch(1, 0, 0)));
  cut_power();
  EXPECT_FALSE(produce(producer_batch(1, 0, 0)));
  EXPECT_THAT(committed_records(), ElementsAre(0, 5));
}

TEST_F(MirroredPartition, RefusesAFetchFromBeforeThePromotion) {
  follow();
  const MirrorTicket old = ticket();
  change(Kind::kPromote);
  EXPECT_EQ(copy({at(0)}, old), kNotLeader);
}

TEST_F(MirroredPartition, DoesNotFollowASourceThatForkedElsewhere) {
  EXPECT_FALSE(produce(producer_batch(1, 0, 0)));
  EXPECT_FALSE(produce(producer_batch(1, 0, 1)));
  first_offset = 1;
  follow();
  EXPECT_EQ(state().stop, MirrorStop::kDiverged);
  EXPECT_EQ(skip_to(9), kReadOnly);
  complete(2, 2);
  EXPECT_THAT(committed_records(), ElementsAre(0, 1));
}

TEST_F(MirroredPartition, TheSourcesStartMovesTheLogStart) {
  follow();
  EXPECT_FALSE(skip_to(10));
  EXPECT_FALSE(copy({at(10), at(11), at(12, transactional_batch(2, 0, 0))}));
  complete(11, 13);
  world.run_for(3_s);
  EXPECT_TRUE(starts_at(Offset(10))) << "the round ends above the last stable offset";
  complete(11, 12);
  world.run_for(1_s);
  EXPECT_TRUE(starts_at(Offset(11)));
  const uint32_t absent = (*leader() + 1) % 3;
  world.kill(cluster.broker(absent));
  world.run_for(5_s);
  EXPECT_FALSE(skip_to(50));
  EXPECT_FALSE(copy({at(50)}));
  EXPECT_THAT(committed_records(), ElementsAre(50));
  world.restart(cluster.broker(absent));
  settle();
  EXPECT_TRUE(starts_at(Offset(50)));
  EXPECT_EQ(replica(absent)->mirroring().applied(), state());
  EXPECT_THAT(replica(absent)->producers(), IsEmpty());
}

TEST_F(MirroredPartition, OwnRetentionStopsAtMissedRecordsUntilTheyAreAccepted) {
  own_retention = accepts_gap = true;
  set("retention.ms", "-1");
  follow();
  EXPECT_FALSE(copy({at(0), at(1)}));
  complete(2, 2);
  EXPECT_EQ(skip_to(5), kReadOnly);
  EXPECT_EQ(state().stop, MirrorStop::kMissedRecords);
  change(Kind::kResume);
  EXPECT_FALSE(skip_to(5));
  EXPECT_FALSE(copy({at(5), at(6, transactional_batch(2, 0, 0))}));
  EXPECT_FALSE(delete_below(1));
  EXPECT_THAT(committed_records(), ElementsAre(1, 5));
  EXPECT_EQ(skip_to(9), kReadOnly) << "a transaction is open across the gap";
}

TEST_F(MirroredPartition, OnlyALaterRoundEndsIncompletenessAndIdleRoundsWriteNothing) {
  follow();
  EXPECT_FALSE(copy({at(0), at(5)}));
  complete(0, 6, Offset(0));
  EXPECT_TRUE(state().is_incomplete);
  complete(0, 6);
  EXPECT_FALSE(state().is_incomplete);
  const LogIndex last = led().log().last_index();
  world.run_for(61_s);
  complete(0, 6);
  EXPECT_EQ(led().log().last_index(), last);
  for (const int64_t offset : {6, 7}) {
    EXPECT_FALSE(copy({at(offset)}));
    complete(0, offset + 1);
    EXPECT_EQ(state().round_end, Offset(7));
  }
}

TEST_F(MirroredPartition, CompactsOnlyBelowACompletedRound) {
  compact("100000");
  follow();
  EXPECT_FALSE(copy({at(0), at(1), at(2), at(3)}));
  world.run_for(3_s);
  EXPECT_THAT(committed_records(), ElementsAre(0, 1, 2, 3));
  complete(0, 2);
  world.run_for(3_s);
  EXPECT_THAT(committed_records(), ElementsAre(1, 2, 3));
  change(Kind::kPromote, 3_s);
  EXPECT_THAT(committed_records(), ElementsAre(3));
}

TEST_F(MirroredPartition, StopsAtAGapThatMayHideATombstone) {
  compact("3000");
  follow();
  world.run_for(5_s);
  EXPECT_FALSE(copy({at(2)}));
  EXPECT_FALSE(copy({at(4)}));
  world.run_for(5_s);
  EXPECT_EQ(copy({at(5), at(7)}), kReadOnly);
  EXPECT_EQ(state().stop, MirrorStop::kMissedTombstones);
  EXPECT_EQ(end(), 6);
  change(Kind::kResume);
  BatchBuilder thinned;
  thinned.add_at(1, 1000, as_bytes("k"), as_bytes("v"));
  EXPECT_EQ(copy({at(6, thinned.finish())}), kReadOnly);
  accepts_gap = true;
  change(Kind::kResume);
  EXPECT_FALSE(copy({at(7)}));
}

TEST_F(MirroredPartition, DatesItsFirstRecordsByTheirFetch) {
  compact("3000");
  follow();
  world.run_for(5_s);
  EXPECT_FALSE(ask([&](Task&, Instant) { return mirroring().append(ticket(), at(0), 4_s); }));
  EXPECT_EQ(copy({at(2)}), kReadOnly);
}

TEST_F(MirroredPartition, ALostStateIsRestatedAndKeepsTheProducers) {
  follow();
  EXPECT_FALSE(copy({at(0), at(1, transactional_batch(2, 0, 0))}));
  on(*leader(), [&](Task&, Runtime&) {
    Entry unreadable{{{}, {}, EntryKind::kCommand, Offset(2)}, Slice(as_bytes("damage"))};
    EXPECT_TRUE(led().group()->propose(std::span(&unreadable, 1)));
  });
  world.run_for(500_ms);
  EXPECT_EQ(state().source_epoch, -1);
  EXPECT_TRUE(state().is_incomplete);
  EXPECT_FALSE(copy({at(2)}));
  EXPECT_THAT(committed_records(), ElementsAre(0));
}

TEST(MirrorEntries, EveryChangedByteIsNoticed) {
  PartitionCommand command;
  command.kind = PartitionCommand::Kind::kMirror;
  command.mirror = std::make_shared<MirrorState>(MirrorState{.serial = 9, .stop_text = "why"});
  const Slice bytes = command.encode();
  EXPECT_EQ(*PartitionCommand::decode(bytes).value().mirror, *command.mirror);
  for (size_t i = 0; i < bytes.size(); ++i) {
    EXPECT_FALSE(PartitionCommand::decode(bytes.view().first(i))) << i;
    bytes.mutable_view()[i] ^= 1;
    EXPECT_FALSE(PartitionCommand::decode(bytes)) << i;
    bytes.mutable_view()[i] ^= 1;
  }
}

TEST(MirrorEntries, ACutGivesTheStateOfItsEntryOrAdmitsDoubt) {
  MirrorHistory all;
  for (int64_t i = 1; i < 300; ++i)
    all.add(LogIndex(i), {.role = static_cast<MirrorRole>(i / 10 % 3), .serial = i}, false);
  ByteWriter out;
  all.encode(out);
  EXPECT_LT(out.size(), 2000u);
  for (int64_t i = 0; i < 300; ++i) {
    ByteReader in(out.view());
    MirrorHistory history = MirrorHistory::decode(in);
    history.cut(LogIndex(i));
    const bool is_known = i == 0 || (i > 140 && i % 10 == 9);
    EXPECT_EQ(history.newest().is_unsure, !is_known) << i;
    EXPECT_EQ(history.newest().state.serial == i, is_known) << i;
  }
}

}  // namespace
}  // namespace taffrail::test
