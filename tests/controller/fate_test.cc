// Goal: only a record makes a log trash, and snapshots keep those records' facts (I-M20). Method:
// records are applied to an image.
#include "controller/image/fate.h"

#include <gtest/gtest.h>

#include "controller/configs/features.h"

namespace taffrail {
namespace {

TEST(FateOf, ALogThatIsNewerThanItsDepartureIsAStray) {
  const ReplicaId first{BrokerId(1), {1, 1}};
  const ReplicaId second{BrokerId(2), {2, 2}};
  const PartitionKey key{{7, 7}, 0};
  for (const std::optional<WallTime> time :
       {std::optional<WallTime>(), std::optional(WallTime{9})}) {
    ClusterImage image;
    int64_t index = 0;
    const auto apply = [&](const MetadataRecord& record) {
      ASSERT_TRUE(
          image.apply(decode_records(encode_records({record})).value().at(0), LogIndex(++index)));
    };
    const auto saved = [&] { return ClusterImage::decode(image.encode()).value(); };
    for (const ReplicaId& replica : {first, second})
      apply(RegisterBroker{{replica, 0, {}, {}, {}}});
    apply(CreateTopic{{key.topic, "t", {{{first}}}, {}}});
    EXPECT_EQ(fate_of(image, {key, second}).fate, Fate::kStray);
    EXPECT_EQ(fate_of(image, {{key.topic, 1}, first}).fate, Fate::kStray);
    apply(MovePartition{key.topic, 0, {second}});
    EXPECT_EQ(fate_of(image, {key, first}).fate, Fate::kAssigned);
    apply(FinishMove{key.topic, 0, 4, time});
    EXPECT_EQ(fate_of(image, {key, first, 0, 4}).fate, Fate::kMoved);
    EXPECT_EQ(fate_of(image, {key, first, 6, 0}).fate, Fate::kStray);
    EXPECT_EQ(fate_of(image, {key, first, 0, 6}).fate, Fate::kStray);
    EXPECT_EQ(fate_of(saved(), {key, first}).fate, time ? Fate::kMoved : Fate::kStray);
    apply(DeleteTopic{key.topic, time});
    EXPECT_EQ(fate_of(image, {key, first}).since, time);
    EXPECT_EQ(fate_of(saved(), {key, first}).fate, time ? Fate::kDeleted : Fate::kStray);
    EXPECT_TRUE(saved() == image);
  }
}

struct OlderStray : testing::Test {
  OlderStray() {
    for (const ReplicaId& replica : {first, second})
      apply(RegisterBroker{{replica, 0, {}, {}, {}}});
    apply(SetFeature{std::string(kFormatVersion), kOperationsFormatLevel});
    apply(CreateTopic{{key.topic, "t", {{{first}}}, {}}});
  }
  void apply(const MetadataRecord& record) {
    ASSERT_TRUE(image.apply(record, LogIndex(++index)));
    image = ClusterImage::decode(image.encode()).value();
  }
  const ReplicaId first{BrokerId(1), {1, 1}};
  const ReplicaId second{BrokerId(2), {2, 2}};
  const PartitionKey key{{7, 7}, 0};
  ClusterImage image;
  int64_t index = 10;
};

TEST_F(OlderStray, IsNeitherAdoptedByAMoveNorTrashedByItsCancellation) {
  const auto fate_at = [&](int64_t joined) {
    return fate_of(image, {key, second, joined, joined, joined, Term(1)}).fate;
  };
  apply(MovePartition{key.topic, 0, {second}});
  const int64_t joined = index;
  EXPECT_EQ(fate_at(joined), Fate::kAssigned);
  for (const int64_t lost : {joined - 1, joined + 9}) EXPECT_EQ(fate_at(lost), Fate::kStray);
  apply(MovePartition{key.topic, 0, {first}});
  apply(FinishMove{key.topic, 0, index, WallTime{9}});
  EXPECT_EQ(fate_at(joined), Fate::kMoved);
  for (const int64_t lost : {joined - 1, joined + 9}) EXPECT_EQ(fate_at(lost), Fate::kStray);
  apply(MovePartition{key.topic, 0, {second}});
  EXPECT_EQ(fate_at(joined), Fate::kAssigned);
  EXPECT_EQ(fate_at(joined - 1), Fate::kStray);
}

TEST_F(OlderStray, IsNotTrashedByDeparturesBeforeAndAfterItsLostAssignment) {
  const auto come_and_go = [&] {
    apply(MovePartition{key.topic, 0, {second}});
    apply(MovePartition{key.topic, 0, {first}});
    apply(FinishMove{key.topic, 0, image.find_partition(key)->revision, WallTime{9}});
  };
  come_and_go();
  const int64_t lost = index + 1;
  apply(Rewound{.revision_base = 1'000});
  come_and_go();
  EXPECT_EQ(fate_of(image, {key, second, lost, lost, lost, Term(1)}).fate, Fate::kStray);
}

TEST_F(OlderStray, IsToldFromAnAddedPartitionByItsTerm) {
  apply(AddPartitions{key.topic, {{{first}}}});
  apply(SetFirstTerm{key.topic, 1, Term(500)});
  const auto fate_in = [&](int32_t partition, int64_t term) {
    return fate_of(image, {{key.topic, partition}, first, 0, 0, 0, Term(term)}).fate;
  };
  EXPECT_EQ(fate_in(0, 3), Fate::kAssigned);
  EXPECT_EQ(fate_in(1, 3), Fate::kStray);
  for (const int64_t term : {0, 501}) EXPECT_EQ(fate_in(1, term), Fate::kAssigned);
  apply(MovePartition{key.topic, 1, {second}});
  apply(FinishMove{key.topic, 1, index, WallTime{9}});
  EXPECT_EQ(fate_in(1, 3), Fate::kStray);
  EXPECT_EQ(fate_in(1, 501), Fate::kMoved);
}

TEST(DeletedTopics, StayListedForAnHourAfterTheyAreDisplaced) {
  Removals list;
  for (uint64_t i = 1; i <= Removals::kRecentTopics + 1; ++i)
    ASSERT_TRUE(list.add(DeletedTopic{{i, i}, list.next_number()}));
  EXPECT_FALSE(list.is_recent(1));
  EXPECT_TRUE(list.is_recent(2));
  list.forget_old_topics(WallTime{3'600'000});
  EXPECT_NE(list.find({1, 1}), nullptr);
  list.forget_old_topics(WallTime{3'600'001});
  EXPECT_EQ(list.find({1, 1}), nullptr);
  EXPECT_NE(list.find({2, 2}), nullptr);
}

}  // namespace
}  // namespace taffrail
