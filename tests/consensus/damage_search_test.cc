// Goal: while harmed replicas are no majority, no order of damage, restarts and late messages lets
// a replica vote for a log without an entry that it helped to commit (I-R16), and a leader is
// elected once all have answered. Method: a bounded breadth-first search and random walks over real
// Raft replicas, from the start and from states at which one part of the rule is needed.
#include "consensus/support/damage_search.h"

#include <gtest/gtest.h>

namespace taffrail::testing {
namespace {

void expect_safe(const SearchOptions& options) {
  const SearchResult result = search_damage(options);
  EXPECT_EQ(result.violation, std::nullopt);
  if (result.violation) return;
  EXPECT_GT(result.doubts_ended, 0u) << "the search never got through a doubt";
  ::testing::Test::RecordProperty("states", static_cast<int>(result.states));
}

TEST(DamageSearch, ThreeVoters) {
  expect_safe({.terms = 4, .records = 2, .damages = 3, .restarts = 2, .walks = 1000});
}

TEST(DamageSearch, TwoVoters) {
  expect_safe({.voters = "AB", .terms = 5, .records = 2, .damages = 3, .walks = 500});
}

TEST(DamageSearch, FiveVoters) {
  expect_safe({.voters = "ABCDE", .terms = 5, .damages = 4, .restarts = 2, .walks = 500});
}

TEST(DamageSearch, TwoOfThreeVotersAreReplaced) {
  expect_safe({.new_voters = "BDE", .terms = 5, .damages = 3, .from = "As A>B B>A", .walks = 500});
}

// A's damaged log says that it is the only voter.
TEST(DamageSearch, AGroupThatGrewFromOne) {
  expect_safe({.voters = "A", .new_voters = "ABC", .from = "Ac As A=B As A=B A1", .walks = 300});
}

// B has acknowledged entries 1 to 3, and is sent them again one at a time.
TEST(DamageSearch, ARefillIsUnderWay) { expect_safe({.records = 2, .from = "Aw Aw As A=B B0"}); }

// A still leads term 1, and knows nothing of what B has committed for C in term 2.
TEST(DamageSearch, ADeposedLeaderAnswers) {
  expect_safe({.from = "As A/B A/C Ct C>B B>C Cs C=B C/A B0"});
}

// Only B has acknowledged A's entry, and has lost it. A counts that answer still.
TEST(DamageSearch, ALostAcknowledgementCountsAmongFive) {
  expect_safe({.voters = "ABCDE", .from = "As A=B B0 B=D B=E B=D"});
}

// A leads BDE out of the group without a vote there, so B's poll does not reach it.
TEST(DamageSearch, ALeaderThatIsNoVoterCountsALostAcknowledgement) {
  expect_safe({.new_voters = "BDE", .from = "As A=B Ac As A=E A=D A=B As B2 B=D B=E B=D"});
}

// A, B and C have committed the entry. A answers B while it is empty, and is then refilled by C,
// which is damaged before it answers.
TEST(DamageSearch, AVoterIsRefilledAndTheNextIsDamagedDuringOnePoll) {
  expect_safe({.voters = "ABCDE",
               .terms = 4,
               .damages = 3,
               .from = "As A=B A=C A/B A/D A/E A0 B0 B=A B=D B=E B>C C>B B=A B=D B=E "
                       "Ct C=D C=E Cs C=A C/B C0"});
}

// The move waits for D. After the exchange, A is elected and takes a record by B's vote alone.
TEST(DamageSearch, ANewDiskVotesWhileAnotherLearnerIsAway) {
  for (const char* from : {"As A=C A=B Ac", "As A=C A=B Ac As A=B A=C As A=B A=C Ar At A=B Aw"})
    expect_safe({.new_voters = "ABD",
                 .new_disk = 'B',
                 .terms = 4,
                 .damages = 2,
                 .restarts = 2,
                 .from = from,
                 .states = 10'000,
                 .walks = 300});
}

// Only the learner C still holds the record, and B claims the end of its log.
TEST(DamageSearch, ALearnerHoldsTheFurthestLog) {
  expect_safe(
      {.voters = "AB", .new_voters = "ABC", .from = "As A=B A=C Aw A>C Ac A>B A/C B/A C/A Ar B1"});
}

}  // namespace
}  // namespace taffrail::testing
