// Goal: a copied offset never replaces a newer copy, nor what a group has done in this cluster.
// Method: copies and local requests reach one coordinator in chosen orders.
#include <gtest/gtest.h>

#include "group/mirror_mark.h"
#include "group/support/share_bench.h"

namespace taffrail::group::test {
namespace {

constexpr int64_t kSecondTerm = int64_t{2} << 32;

class MirrorOffsets : public testing::Test {
 protected:
  MirrorOffsets() { bench.topics.mirrored = {since, true}; }

  CommitRequest request(int64_t offset, int64_t round) const {
    CommitRequest made = committing("g", "", -1, offset);
    made.items[0].value.topic_id = bench.topics.id("t");
    made.items[0].mirror_since = since;
    made.mirror_round = round;
    return made;
  }
  ErrorCode copy(int64_t offset, int64_t round) {
    return bench.get<OffsetsReply>(bench.commit(request(offset, round))).items.at(0);
  }
  ErrorCode reset(int64_t offset, int64_t round, QueueReset::Mode mode = QueueReset::Mode::kReset) {
    const QueueReset one{*bench.topics.find("t"), 0, Offset(offset), mode, round, since};
    const auto decide = [&](const Call& call) { return bench.shares().reset(call, "g", {one}); };
    return bench.get<OffsetsReply>(bench.carry(decide, 0)).error;
  }
  int64_t stored() const {
    const StoredGroup* group = bench.table.find("g");
    return group == nullptr ? -1 : group->offsets.at({"t", 0}).offset.value;
  }
  void restart() {
    const Slice saved = bench.table.save();
    bench.table = Table::load(saved.view()).value();
    bench.change_leader();
  }

  int64_t since = 5;
  ShareBench bench;
};

TEST_F(MirrorOffsets, AnOlderRoundChangesNothing) {
  EXPECT_EQ(copy(20, kSecondTerm + 2), ErrorCode::kNone);
  restart();
  EXPECT_EQ(copy(30, kSecondTerm + 1), ErrorCode::kNone);
  EXPECT_EQ(copy(30, 9), ErrorCode::kStaleMemberEpoch);
  EXPECT_EQ(stored(), 20);
  copy(10, kSecondTerm + 3);
  EXPECT_EQ(stored(), 10);
}

TEST_F(MirrorOffsets, OnlyAFinalRoundStoresAnUnchangedOffsetAgain) {
  copy(20, 1);
  copy(20, 2);
  EXPECT_EQ(bench.log.size(), 1U);
  CommitRequest last = request(20, 4);
  last.is_final_round = true;
  bench.commit(last);
  copy(30, 3);
  EXPECT_EQ(stored(), 20);
}

TEST_F(MirrorOffsets, ALocalCommitCountsUntilTheTopicFollowsAnew) {
  CommitRequest local = request(7, 0);
  local.retention_ms = 1000;  // This is stored in a tag too.
  bench.commit(local);
  restart();
  EXPECT_EQ(copy(20, 1), kGroupHasMoved);
  bench.topics.mirrored.since = ++since;
  EXPECT_EQ(copy(20, 2), ErrorCode::kNone);
  EXPECT_EQ(stored(), 20);
}

TEST_F(MirrorOffsets, AnOffsetThatIsBeingStagedCountsAsLocal) {
  CommitRequest staged = request(7, 0);
  staged.transaction.emplace();
  bench.commits_at_once = false;
  bench.commit(staged);
  bench.commits_at_once = true;
  EXPECT_EQ(copy(20, 1), kGroupHasMoved);
}

TEST_F(MirrorOffsets, AGroupWithMembersTakesNoCopy) {
  Member member;
  member.join(bench);
  EXPECT_EQ(copy(20, 1), kGroupHasMoved);
}

TEST_F(MirrorOffsets, APromotionEndsCopiesAndStartsTheExpiry) {
  const Duration retention = bench.options.offsets_retention;
  copy(20, 1);
  bench.pass(retention * 2);
  bench.expire();
  bench.topics.mirrored = {since, false, bench.wall};
  EXPECT_NE(copy(30, 2), ErrorCode::kNone);
  bench.pass(retention - 1_s);
  bench.expire();
  EXPECT_EQ(stored(), 20);
  bench.pass(2_s);
  bench.expire();
  EXPECT_EQ(stored(), -1);
}

TEST_F(MirrorOffsets, AQueueIsCopiedUntilAWorkerHasJoined) {
  reset(0, 0, QueueReset::Mode::kComplete);
  EXPECT_EQ(reset(20, 2), ErrorCode::kNone);
  reset(30, 1);
  EXPECT_EQ(bench.orders_text(), "open t0 at 20");
  bench.confirm_all();
  Worker worker{"w"};
  worker.beat(bench);
  worker.leave(bench);
  restart();
  EXPECT_EQ(reset(40, 3), kGroupHasMoved);
}

TEST_F(MirrorOffsets, AQueueThatAnOperatorHasResetIsNotCopied) {
  reset(20, 1);
  bench.reset(0, 3);
  EXPECT_EQ(reset(40, 2), kGroupHasMoved);
  EXPECT_EQ(bench.orders_text(), "open t0 at 3");
}

}  // namespace
}  // namespace taffrail::group::test
