// Goal: the oracles for deletion allow what the requests allow, and nothing more. Method: histories
// written by hand, each judged on both sides of its limit.
#include <gtest/gtest.h>

#include "sim/kafka/checkers/recreation_rules.h"
#include "sim/kafka/checkers/retention_rules.h"
#include "sim/kafka/checkers/trim_rules.h"

namespace taffrail::sim {
namespace {

Instant second(int64_t n) { return Instant{} + 1_s * n; }
std::string verdict(const std::optional<Violation>& found) { return found ? found->invariant : ""; }
RetentionRules::Gone deleted_below(int64_t start) { return {Offset(start), {}, {}}; }

// A topic that keeps its records for two seconds, with records of the seconds 1 and 4.
RetentionRules short_retention() {
  RetentionRules rules;
  rules.acknowledged(rules.asked({2_s}, second(0)), second(0));
  rules.written(0, Offset(0), second(1), /*tombstone=*/false);
  rules.written(0, Offset(1), second(4), /*tombstone=*/true);
  return rules;
}

TEST(RetentionRules, ARecordStaysUntilItsTrueTimeIsOver) {
  const RetentionRules rules = short_retention();
  EXPECT_EQ(verdict(rules.check(0, deleted_below(1), second(2))), "early-delete");
  EXPECT_EQ(verdict(rules.check(0, deleted_below(1), second(3))), "");
}

TEST(RetentionRules, ALiftedRetentionAllowsOnlyWhatHadExpiredByThen) {
  RetentionRules rules = short_retention();
  const size_t lift = rules.asked({}, second(5));
  EXPECT_EQ(verdict(rules.check(0, deleted_below(2), second(9))), "") << "not acknowledged";
  rules.acknowledged(lift, second(5));
  EXPECT_EQ(verdict(rules.check(0, deleted_below(1), second(9))), "");
  EXPECT_EQ(verdict(rules.check(0, deleted_below(2), second(9))), "early-delete");
}

TEST(RetentionRules, ARequestWithoutAnAnswerMayActAfterLaterOnes) {
  RetentionRules rules = short_retention();
  rules.asked({1_s}, second(4));
  rules.acknowledged(rules.asked({}, second(4)), second(4));
  EXPECT_EQ(verdict(rules.check(0, deleted_below(2), second(9))), "");
}

TEST(RetentionRules, CompactionEndsWithItsPolicyAndForgetsNoTombstone) {
  RetentionRules rules = short_retention();
  const RetentionRules::Gone both{{}, Offset(2), {}};
  EXPECT_EQ(verdict(rules.check(0, {{}, Offset(1), {}}, second(9))), "early-delete");
  rules.acknowledged(rules.asked({{}, true}, second(2)), second(2));
  EXPECT_EQ(verdict(rules.check(0, both, second(9))), "");
  EXPECT_EQ(verdict(rules.check(0, {{}, Offset(2), Offset(2)}, second(9))), "early-delete");
  rules.acknowledged(rules.asked({}, second(3)), second(3));
  EXPECT_EQ(verdict(rules.check(0, {{}, Offset(1), {}}, second(9))), "");
  EXPECT_EQ(verdict(rules.check(0, both, second(9))), "early-delete");
}

TEST(TrimRules, AStartNeedsARequestOrLeavesWhatRetentionKeeps) {
  TrimRules rules;
  rules.config_asked("retention.bytes", "-1");
  rules.trim_asked(0, Offset(5));
  EXPECT_EQ(verdict(rules.check(0, Offset(5), 0)), "");
  EXPECT_EQ(verdict(rules.check(0, Offset(6), 9'000)), "early-delete");
  EXPECT_EQ(verdict(rules.check(1, Offset(1), 9'000)), "early-delete");
  rules.config_asked("retention.bytes", "8000");
  EXPECT_EQ(verdict(rules.check(0, Offset(6), 8'000)), "");
  EXPECT_EQ(verdict(rules.check(0, Offset(6), 6'900)), "early-delete");
}

TEST(RecreationRules, OneRequestDeletesOneTopic) {
  RecreationRules rules;
  EXPECT_EQ(verdict(rules.now_named({1, 1})), "");
  rules.deletion_asked();
  EXPECT_EQ(verdict(rules.now_named({1, 2})), "");
  EXPECT_EQ(verdict(rules.now_named({})), "early-delete");
}

TEST(RecreationRules, OnlyARequestWithoutAnAnswerMayDeleteALaterTopic) {
  for (const bool answered : {false, true}) {
    RecreationRules rules;
    EXPECT_EQ(verdict(rules.now_named({1, 1})), "");
    const size_t first = rules.deletion_asked();
    rules.deletion_ended(rules.deletion_asked());
    if (answered) rules.deletion_ended(first);
    EXPECT_EQ(verdict(rules.now_named({1, 2})), "");
    EXPECT_EQ(verdict(rules.now_named({})), answered ? "early-delete" : "");
  }
}

TEST(RecreationRules, AnOffsetLastsAsLongAsItsTopic) {
  RecreationRules rules;
  EXPECT_EQ(verdict(rules.now_named({1, 1})), "");
  rules.commit_asked("g", Offset(7));
  rules.committed("g", Offset(7));
  rules.commit_asked("g", Offset(8));
  EXPECT_EQ(verdict(rules.check_fetched("g", Offset(7))), "");
  EXPECT_EQ(verdict(rules.check_fetched("g", kNoOffset)), "lost-offset");
  rules.deletion_asked();
  EXPECT_EQ(verdict(rules.now_named({1, 2})), "");
  EXPECT_EQ(verdict(rules.check_fetched("g", Offset(7))), "stale-offset");
  EXPECT_EQ(verdict(rules.check_fetched("g", Offset(8))), "") << "it may have come late";
  EXPECT_EQ(verdict(rules.check_fetched("g", kNoOffset)), "");
}

}  // namespace
}  // namespace taffrail::sim
