// Goal: a copy's work and memory depend on its records, not on the source's history, and damage
// leaves no foreign producer after a promotion. Method: three replicas, and batches made by hand.
#include <gmock/gmock.h>

#include "mirror/support/mirrored_partition.h"
#include "partition/command.h"

namespace taffrail::test {
namespace {

using testing::ElementsAre;

TEST_F(MirroredPartition, ASparseCopyIsCompactedInOnePass) {
  compact("100000");
  follow();
  for (int64_t i = 1; i <= 12; ++i) EXPECT_FALSE(copy({at(i << 30, timed_batch(1000, 9000))}));
  complete(0, end());
  std::set<Offset> clean_points{Offset(0)};
  EXPECT_TRUE(world.run_until(
      [&] { return clean_points.insert(led().log().prefix_offset()).first->value == end(); },
      60_s));
  EXPECT_EQ(clean_points.size(), 2u);
}

TEST_F(MirroredPartition, ForgetsTheSourcesPastProducersButNotTheirTransactions) {
  follow();
  int64_t next = 0;
  for (int fetches = 0; fetches < 8; ++fetches) {
    std::vector<Slice> batches;
    for (int i = 0; i < 500; ++i, ++next)
      batches.push_back(
          at(next, next == 3000 ? transactional_batch(next, 0, 0) : producer_batch(next, 0, 0)));
    EXPECT_FALSE(copy(batches));
  }
  for (uint32_t i = 0; i < 3; ++i) EXPECT_LE(replica(i)->producers().size(), 1001u);
  EXPECT_EQ(led().view().last_stable, Offset(3000));
  EXPECT_FALSE(copy({at(next, make_end_marker({ProducerId(3000), ProducerEpoch(0), false}, 1))}));
  cut_power();
  EXPECT_EQ(led().view().last_stable, Offset(4001));
  EXPECT_EQ(led().producer_table().aborted().within(Offset(3000), Offset(3001)).size(), 1u);
}

// The source was compacted during an outage, and no longer is. The gap has an abort marker.
TEST_F(MirroredPartition, ALateGapStopsTheCopyWhateverThePolicyIsNow) {
  set("delete.retention.ms", "3000");
  follow();
  EXPECT_FALSE(copy({at(0, transactional_batch(2, 0, 0))}));
  world.run_for(5_s);
  EXPECT_EQ(copy({at(2, transactional_batch(2, 0, 1)),
                  at(3, make_end_marker({ProducerId(2), ProducerEpoch(0), true}, 1))}),
            kReadOnly);
  EXPECT_THAT(committed_records(), testing::IsEmpty());
}

TEST_F(MirroredPartition, ALostPromotionForgetsOnlyTheProducersFromBeforeTheDamage) {
  follow();
  EXPECT_FALSE(copy({at(0, producer_batch(1, 0, 0)), at(1, transactional_batch(2, 0, 0))}));
  complete(0, 1);
  on(*leader(), [&](Task&, Runtime&) {
    PartitionCommand lost;
    lost.kind = PartitionCommand::Kind::kGiveUp;
    const auto term = static_cast<int32_t>(led().epoch().value);
    std::vector<Entry> entries{
        {{{}, {}, EntryKind::kCommand, Offset(2)}, lost.encode()},
        {{{}, {}, EntryKind::kBatch, Offset(2), 1, -1}, at(2, producer_batch(7, 0, 0), term)},
        {{{}, {}, EntryKind::kCommand, Offset(3)}, lost.encode()}};
    EXPECT_TRUE(led().group()->propose(entries));
    TopicMirror wanted = mirroring().wanted();
    wanted.role = MirrorRole::kWritable;
    ++wanted.serial;
    mirroring().set_wanted(wanted);
  });
  world.run_for(1_s);
  EXPECT_EQ(state().fork, Offset(1)) << "the fork may be too low, but never too high";
  EXPECT_FALSE(produce(producer_batch(7, 0, 0)));
  EXPECT_FALSE(produce(producer_batch(1, 0, 0)));
  cut_power();
  EXPECT_EQ(end(), 5);
  EXPECT_THAT(committed_records(), ElementsAre(0, 2, 4));
}

}  // namespace
}  // namespace taffrail::test
