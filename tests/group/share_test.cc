// Goal: a share group admits, assigns and refuses as Kafka's does, and orders its queues to open
// and drop until the partitions confirm. Method: a coordinator on a bench, whose orders the test
// sees.
#include <gtest/gtest.h>

#include "group/share/assignor.h"
#include "group/support/share_bench.h"

namespace taffrail::group::test {
namespace {

struct ShareGroupTest : testing::Test {
  void open_for(Worker& worker) {
    ASSERT_EQ(worker.beat(bench), ErrorCode::kNone);
    bench.confirm_all();
    ASSERT_EQ(worker.beat(bench), ErrorCode::kNone);
  }
  ErrorCode code_of(const ShareGroupHeartbeatRequest& request) {
    return bench.get<ShareGroupHeartbeatResponse>(bench.share_beat(request)).error_code;
  }

  ShareBench bench;
  Worker a{"a"};
  Worker b{"b"};
};

TEST_F(ShareGroupTest, AssignsAPartitionOnlyOnceItsQueueIsOpen) {
  ASSERT_EQ(a.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(a.epoch, 2);
  EXPECT_EQ(bench.orders_text(), "open t0, open t1");
  a.beat(bench);
  EXPECT_EQ(a.text(bench), "");
  bench.links.confirm(bench.links.sent.rbegin()->first);
  bench.pass(10_ms);
  a.beat(bench);
  EXPECT_EQ(a.text(bench), "t1");
  EXPECT_EQ(a.epoch, 3);
  bench.confirm_all();
  a.beat(bench);
  EXPECT_EQ(a.text(bench), "t0 t1");
}

TEST_F(ShareGroupTest, SendsNoOrderBeforeItsRecordIsCommitted) {
  bench.commits_at_once = false;
  const Token token = bench.share_beat(a.request());
  EXPECT_FALSE(bench.answered(token));
  EXPECT_EQ(bench.orders_text(), "");
  bench.commit_all();
  EXPECT_EQ(bench.orders_text(), "open t0, open t1");
}

TEST_F(ShareGroupTest, RefusesInvalidHeartbeatsAndCreatesNoGroup) {
  const std::vector<std::string> t{"t"};
  for (const ShareGroupHeartbeatRequest& bad :
       std::vector<ShareGroupHeartbeatRequest>{{"g", "", 0, {}, t},
                                               {"g", std::string(37, 'm'), 0, {}, t},
                                               {" ", "a", 0, {}, t},
                                               {std::string(256, 'g'), "a", 0, {}, t},
                                               {"g", "a", 0, "", t},
                                               {"g", "a", 0},
                                               {"g", "a", -2, {}, t}})
    EXPECT_EQ(code_of(bad), ErrorCode::kInvalidRequest);
  EXPECT_EQ(code_of({"g", "a", 1}), ErrorCode::kGroupIdNotFound);
  EXPECT_TRUE(bench.log.empty());
  EXPECT_TRUE(bench.coordinator->list().empty());
}

TEST_F(ShareGroupTest, FencesWrongEpochsAndLimitsItsSize) {
  open_for(a);
  EXPECT_EQ(code_of({"g", "a", a.epoch + 1}), ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(code_of({"g", "a", 1}), ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(code_of({"g", "b", a.epoch}), ErrorCode::kUnknownMemberId);
  for (const char* id : {"b", "c", "d"}) EXPECT_EQ(Worker{id}.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(Worker{"e"}.beat(bench), ErrorCode::kGroupMaxSizeReached);
  EXPECT_EQ(a.beat(bench), ErrorCode::kNone);
}

TEST_F(ShareGroupTest, RepeatsAnAssignmentWhoseResponseWasLost) {
  a.beat(bench);
  bench.confirm_all();
  bench.share_beat(a.request());
  EXPECT_EQ(a.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(a.text(bench), "t0 t1");
  EXPECT_FALSE(bench.get<ShareGroupHeartbeatResponse>(bench.share_beat(a.request())).assignment);
}

TEST_F(ShareGroupTest, EvictsASilentMemberAfterAFailover) {
  open_for(a);
  b.beat(bench);
  bench.change_leader();
  bench.pass(30_s);
  b.beat(bench);
  bench.pass(30_s);
  b.beat(bench);
  EXPECT_EQ(b.text(bench), "t0 t1");
  EXPECT_EQ(a.beat(bench), ErrorCode::kUnknownMemberId);
}

TEST_F(ShareGroupTest, OpensAddedPartitionsAtTheirStart) {
  ASSERT_EQ(bench.reset(0, 5), ErrorCode::kNone);
  bench.confirm_all();
  bench.topics.set("t", 3);
  bench.change_leader();
  a.beat(bench);
  EXPECT_EQ(bench.orders_text(), "open t1, open t2 earliest");
}

TEST_F(ShareGroupTest, OpensAddedPartitionsWithoutMembersButNotAfterADeletion) {
  bench.reset(0, 5);
  bench.confirm_all();
  EXPECT_TRUE(bench.shares().open_added_partitions().empty());
  bench.topics.set("t", 3);
  bench.carry([&](const Call&) { return bench.shares().open_added_partitions().at(0); }, 0);
  EXPECT_EQ(bench.orders_text(), "open t2 earliest");
  EXPECT_TRUE(bench.shares().open_added_partitions().empty());
  bench.delete_group();
  bench.topics.set("t", 4);
  EXPECT_TRUE(bench.shares().open_added_partitions().empty());
}

TEST_F(ShareGroupTest, IsNotCreatedByAResetWithoutPartitions) {
  const Token token =
      bench.carry([&](const Call& call) { return bench.shares().reset(call, "g", {}); }, 0);
  EXPECT_TRUE(bench.answered(token));
  EXPECT_EQ(bench.get<OffsetsReply>(token).error, ErrorCode::kNone);
  EXPECT_TRUE(bench.log.empty());
  EXPECT_TRUE(bench.coordinator->list().empty());
}

TEST_F(ShareGroupTest, ResumesItsOrdersAfterAFailover) {
  bench.reset(1, 7);
  const QueueOrder first = bench.links.sent.begin()->second.order;
  bench.change_leader();
  ASSERT_EQ(bench.orders_text(), "open t1 at 7");
  EXPECT_EQ(bench.links.sent.begin()->second.order, first);
}

TEST_F(ShareGroupTest, GivesEachResetANewSerialAlsoAfterADeletion) {
  std::set<int64_t> serials;
  for (int round = 0; round < 4; ++round) {
    bench.reset(0, 5);
    EXPECT_TRUE(serials.insert(bench.links.sent.begin()->second.order.serial).second);
    if (round == 1) bench.delete_group();
    bench.confirm_all();
  }
}

TEST_F(ShareGroupTest, IgnoresTheConfirmationOfAReplacedOrder) {
  bench.reset(0, 5);
  bench.links.confirm(bench.links.sent.begin()->first);
  bench.reset(0, 9);
  bench.pass(2_s);
  EXPECT_EQ(bench.orders_text(), "open t0 at 9");
}

TEST_F(ShareGroupTest, RecordsConfirmationsAgainAfterARefusedAppend) {
  a.beat(bench);
  bench.refuse_appends = ErrorCode::kCoordinatorNotAvailable;
  bench.confirm_all();
  EXPECT_EQ(b.beat(bench), ErrorCode::kCoordinatorNotAvailable);
  bench.refuse_appends = ErrorCode::kNone;
  bench.pass(2_s);
  a.beat(bench);
  EXPECT_EQ(a.text(bench), "t0 t1");
}

TEST_F(ShareGroupTest, DropsOpenAndOpeningQueuesWithTheGroup) {
  a.beat(bench);
  bench.links.confirm(bench.links.sent.begin()->first);
  bench.pass(10_ms);
  EXPECT_EQ(bench.delete_group(), ErrorCode::kNonEmptyGroup);
  EXPECT_EQ(bench.reset(0, 1), ErrorCode::kNonEmptyGroup);
  EXPECT_EQ(bench.drop("t").error, ErrorCode::kNonEmptyGroup);
  a.leave(bench);
  EXPECT_EQ(bench.delete_group(), ErrorCode::kNone);
  EXPECT_EQ(bench.orders_text(), "drop t0, drop t1");
  // A repeated request waits for the same drops.
  EXPECT_EQ(bench.delete_group(), ErrorCode::kNone);
  bench.confirm_all();
  EXPECT_EQ(bench.table, Table());
  EXPECT_EQ(bench.delete_group(), ErrorCode::kGroupIdNotFound);
}

TEST_F(ShareGroupTest, IsListedAndKeepsItsIdUntilItsQueuesAreDropped) {
  bench.reset(0, 5);
  bench.delete_group();
  bench.change_leader();
  ASSERT_EQ(bench.coordinator->list().size(), 1u);
  EXPECT_EQ(bench.coordinator->list()[0].group_state, "Empty");
  EXPECT_EQ(Consumer{"c"}.beat(bench), ErrorCode::kGroupIdNotFound);
  bench.confirm_all();
  EXPECT_TRUE(bench.coordinator->list().empty());
  EXPECT_EQ(Consumer{"c"}.beat(bench), ErrorCode::kNone);
}

TEST_F(ShareGroupTest, BeginsAnewIfAWorkerJoinsDuringItsDeletion) {
  bench.reset(0, 5);
  bench.confirm_all();
  bench.delete_group();
  // The confirmation of the drop is recorded only after the join.
  bench.links.confirm(bench.links.sent.begin()->first);
  ASSERT_EQ(a.beat(bench), ErrorCode::kNone);
  bench.pass(2_s);
  a.beat(bench);
  EXPECT_EQ(a.text(bench), "");
  EXPECT_EQ(bench.orders_text(), "open t0, open t1");
  bench.confirm_all();
  a.beat(bench);
  EXPECT_EQ(a.text(bench), "t0 t1");
}

TEST_F(ShareGroupTest, IsFreedIfItsTopicIsDeletedDuringItsDeletion) {
  bench.reset(0, 5);
  bench.delete_group();
  bench.topics.drop("t");
  const std::set<TopicId> unknown = bench.shares().unknown_topics();
  bench.carry([&](const Call&) { return bench.shares().forget_topics(unknown).at(0); }, 0);
  EXPECT_TRUE(bench.coordinator->list().empty());
  EXPECT_EQ(bench.table, Table());
  EXPECT_EQ(bench.orders_text(), "");
}

// Version 0.4.0 gave the id away while the queues were still being dropped.
TEST_F(ShareGroupTest, LeavesItsIdToAGroupThatHasTakenItAfterItsDeletion) {
  bench.reset(0, 5);
  bench.delete_group();
  bench.table.apply(OffsetRecord{"g", {"t", 0}, protocol::OffsetCommitValue{}});
  bench.change_leader();
  ASSERT_EQ(bench.coordinator->list().size(), 1u);
  EXPECT_EQ(bench.coordinator->list()[0].group_type, "classic");
  EXPECT_EQ(a.beat(bench), ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(Consumer{"c"}.beat(bench), ErrorCode::kNone);
  EXPECT_EQ(bench.orders_text(), "drop t0");
}

TEST_F(ShareGroupTest, DropsTheQueuesOfOneTopic) {
  EXPECT_EQ(bench.drop("t").error, ErrorCode::kGroupIdNotFound);
  bench.topics.set("u", 1);
  a.topics = {"t", "u"};
  open_for(a);
  a.leave(bench);
  EXPECT_EQ(bench.drop("u").items, std::vector{ErrorCode::kNone});
  EXPECT_EQ(bench.orders_text(), "drop u0");
  bench.confirm_all();
  EXPECT_EQ(bench.drop("u").items, std::vector{ErrorCode::kUnknownTopicOrPartition});
}

TEST_F(ShareGroupTest, HoldsAnAnswerUntilItsOrdersAreConfirmed) {
  bench.reset(0, 5);
  std::vector<ErrorCode> codes;
  const auto hold = [&](Duration timeout) {
    bench.orders->hold(
        "g", [](const PartitionKey&, const QueueOrder&) { return true; }, bench.now + timeout,
        OffsetsReply{}, [&](const Answer& answer) { codes.push_back(error_in(answer)); });
  };
  hold(5_s);
  bench.change_leader();
  hold(1_s);
  hold(5_s);
  bench.orders->on_time(bench.now + 1_s);
  EXPECT_EQ(codes.size(), 2u);
  bench.confirm_all();
  EXPECT_EQ(codes, (std::vector{ErrorCode::kNotCoordinator, ErrorCode::kCoordinatorNotAvailable,
                                ErrorCode::kNone}));
}

TEST_F(ShareGroupTest, ForgetsTheQueuesOfADeletedTopicAndOpensItsSuccessor) {
  a.beat(bench);
  bench.topics.drop("t");
  bench.topics.set("t", 1);
  a.beat(bench);
  EXPECT_EQ(bench.orders_text(), "open ?0, open ?1, open t0 earliest");
  const std::set<TopicId> unknown = bench.shares().unknown_topics();
  bench.carry([&](const Call&) { return bench.shares().forget_topics(unknown).at(0); }, 0);
  EXPECT_EQ(bench.orders_text(), "open t0 earliest");
}

TEST_F(ShareGroupTest, AdoptsAQueueUnlessItIsResetOrBeingDropped) {
  const auto adopting = [this] {
    std::vector<int32_t> partitions;
    for (const auto& [ticket, one] : bench.links.sent)
      if (one.order.adopts) partitions.push_back(one.key.partition);
    return partitions;
  };
  bench.reset(0, 5);
  EXPECT_TRUE(adopting().empty());
  bench.delete_group();
  a.beat(bench);
  bench.change_leader();
  EXPECT_EQ(adopting(), std::vector{1});
}

TEST_F(ShareGroupTest, AwaitsAMissingTopicUntilItIsDeleted) {
  a.topics = {"u", "v"};
  a.beat(bench);
  a.leave(bench);
  bench.change_leader();
  bench.topics.set("u", 2);
  bench.carry([&](const Call&) { return bench.shares().open_added_partitions().at(0); }, 0);
  EXPECT_EQ(bench.orders_text(), "open u0 earliest, open u1 earliest");
  bench.delete_group();
  bench.confirm_all();
  EXPECT_EQ(bench.table, Table());
}

TEST_F(ShareGroupTest, DoesNotReopenASuccessorThatWasDropped) {
  bench.reset(0, 5);
  bench.topics.drop("t");
  bench.topics.set("t", 1);
  bench.reset(0, 0);
  bench.drop("t");
  bench.confirm_all();
  EXPECT_FALSE(bench.shares().has_added_partitions());
}

TEST(ShareQueues, StoreNothingNewBelowLevel5AndBoundTheAwaitedNames) {
  ShareQueues queues;
  for (size_t i = 0; i <= ShareQueues::kAwaitedMax; ++i) queues.await({std::to_string(i)});
  EXPECT_EQ(queues.awaited().size(), ShareQueues::kAwaitedMax);
  EXPECT_TRUE(queues.awaited().contains(std::to_string(ShareQueues::kAwaitedMax)));
  EXPECT_FALSE(queues.value(/*has_operations_format=*/false));
  queues.open_missing({{7, 1}, "t", 1});
  for (const bool is_new : {false, true})
    EXPECT_EQ(queues.value(is_new)->initializing_topics.at(0).openings.at(0).adopts, is_new);
}

TEST_F(ShareGroupTest, GivesANewWorkerThePartitionsOfSilentOnes) {
  open_for(a);
  open_for(b);
  EXPECT_EQ(b.text(bench), "t0 t1");
}

TEST_F(ShareGroupTest, RefusesTheRequestsOfOtherTypes) {
  bench.reset(0, 0);
  const size_t records = bench.log.size();
  Member classic;
  classic.join(bench);
  EXPECT_EQ(classic.joined(bench), ErrorCode::kInconsistentGroupProtocol);
  classic.sync(bench);
  EXPECT_EQ(classic.synced(bench).error_code, ErrorCode::kInconsistentGroupProtocol);
  EXPECT_EQ(Consumer{"c"}.beat(bench), ErrorCode::kGroupIdNotFound);
  CommitRequest commit = committing("g", "", -1, 5);
  EXPECT_EQ(bench.get<OffsetsReply>(bench.commit(commit)).items,
            std::vector{ErrorCode::kGroupIdNotFound});
  commit.transaction.emplace();
  EXPECT_EQ(bench.get<OffsetsReply>(bench.commit(commit)).error, ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(bench.describe("g").error_code, ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(bench.log.size(), records);
  const auto listed = bench.coordinator->list();
  ASSERT_EQ(listed.size(), 1u);
  EXPECT_EQ(listed[0].group_type, "share");
  EXPECT_EQ(listed[0].group_state, "Empty");
}

TEST_F(ShareGroupTest, TakesNoIdThatHasOffsets) {
  bench.commit(committing("g", "", -1, 5));
  EXPECT_EQ(a.beat(bench), ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(bench.reset(0, 0), ErrorCode::kGroupIdNotFound);
  bench.delete_group();
  EXPECT_EQ(a.beat(bench), ErrorCode::kNone);
}

TEST_F(ShareGroupTest, SurvivesASnapshotWithEveryTypeOfRecord) {
  bench.topics.set("u", 1);
  a.topics = {"t", "u"};
  open_for(a);
  a.leave(bench);
  bench.drop("u");
  bench.reset(1, 3);
  b.beat(bench);
  std::set<int> types;
  for (const Record& record : bench.table.records())
    types.insert(ByteReader(encode(record).first.view()).i16());
  EXPECT_EQ(types, (std::set{10, 11, 12, 13, 14, 15}));
  EXPECT_EQ(Table::load(bench.table.save().view()).value(), bench.table);
}

TEST(ShareAssignor, SpreadsALargeGroupEvenlyAndGivesItsNewestMemberEverything) {
  const std::set<TopicId> topics{{7, 1}};
  const PartitionSet open{{{7, 1}, {1, 4, 5}}};
  AssignorMembers members;
  for (int count = 1; count <= 40; ++count) {
    const std::string newest = std::to_string(count);
    members[newest].topics = &topics;
    for (int round = 0; round < 2; ++round)
      for (const auto& [id, set] : assign_shared(members, open)) members[id].had = set;
    const bool is_small = members.size() <= kSmallShareGroupMax;
    std::map<int32_t, int> sharers;
    for (const auto& [id, member] : members) {
      ASSERT_EQ(member.had.at({7, 1}).size(), is_small || id == newest ? 3u : 1u);
      for (const int32_t partition : member.had.at({7, 1})) ++sharers[partition];
    }
    if (is_small) continue;
    for (const int32_t partition : {1, 4, 5}) {
      EXPECT_GE(sharers[partition], count / 3);
      EXPECT_LE(sharers[partition], (count + 2) / 3 + 1);
    }
  }
}

}  // namespace
}  // namespace taffrail::group::test
