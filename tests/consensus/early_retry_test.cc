// Goal: after its leader's connection has ended, a replica repeats a hopeless campaign early, and
// no other campaign. Method: one Raft, fed by hand; its next deadline is compared.
#include <gtest/gtest.h>

#include "consensus/support/test_node.h"

namespace taffrail {
namespace {

using testing::replica;

// Replica 1, which followed replica 2 in term 1 until that node's connection ended.
struct Orphan {
  explicit Orphan(int voters = 3, bool connection_ends = true)
      : raft({.self = replica(1)}, {Term(1), std::nullopt}, log_with(voters), LogIndex(0), 1, now) {
    raft.leader_contact(replica(2), Term(1), now, now, out);
    if (connection_ends) raft.sender_gone(BrokerId(2), now);
    time_out();
  }
  static LogView log_with(int voters) {
    Configuration members;
    for (int i = 1; i <= voters; ++i) members.voters.push_back(replica(i));
    return LogView({}, members);
  }
  void time_out() {
    now = raft.next_deadline();
    raft.tick(now, out);
  }
  void grant_pre_vote(int from) {
    raft.step(replica(from), VoteReply{raft.term() + 1, true, true}, now, out);
  }
  /// Returns whether the campaign is then repeated within a quarter of the shortest timeout.
  bool retries_early_after_refusal_of(int from) {
    const bool pre = raft.role() == Role::kPreCandidate;
    raft.step(replica(from), VoteReply{raft.term(), pre, false}, now, out);
    return raft.next_deadline() <= now + raft.options().election_timeout_min / 4;
  }

  Instant now{1'000'000'000};
  Effects out;
  Raft raft;
};

TEST(EarlyRetry, FollowsASplitVote) {
  Orphan orphan;
  orphan.grant_pre_vote(3);
  ASSERT_EQ(orphan.raft.role(), Role::kCandidate);
  EXPECT_TRUE(orphan.retries_early_after_refusal_of(3));
}

TEST(EarlyRetry, FollowsTheRefusalOfAVoterThatStillProtectsTheLeader) {
  EXPECT_TRUE(Orphan().retries_early_after_refusal_of(3));
}

TEST(EarlyRetry, DoesNotCutShortACampaignThatCanStillBeWon) {
  Orphan orphan(5);
  EXPECT_FALSE(orphan.retries_early_after_refusal_of(3));
  EXPECT_TRUE(orphan.retries_early_after_refusal_of(4));
  orphan.time_out();
  EXPECT_FALSE(orphan.retries_early_after_refusal_of(3)) << "each campaign counts afresh";
}

TEST(EarlyRetry, NeedsTheEndOfTheLeadersConnection) {
  Orphan timed_out(3, /*connection_ends=*/false);
  EXPECT_FALSE(timed_out.retries_early_after_refusal_of(3));
  Orphan answered;
  EXPECT_FALSE(answered.retries_early_after_refusal_of(2));
  EXPECT_FALSE(answered.retries_early_after_refusal_of(3)) << "the leader's node is back";
}

TEST(EarlyRetry, EndsAfterOneElectionTimeout) {
  Orphan orphan;
  const Instant limit = orphan.now + orphan.raft.options().election_timeout_max * 2;
  int retries = 0;
  for (; orphan.now < limit && orphan.retries_early_after_refusal_of(3); ++retries)
    orphan.time_out();
  EXPECT_GE(retries, 7);
  EXPECT_LE(retries, 32);
  EXPECT_LT(orphan.now, limit);
}

}  // namespace
}  // namespace taffrail
