// Goal: the table that judges a write-ahead log is complete, unambiguous, and never overlooks a
// loss. Method: all 32 findings.
#include <gtest/gtest.h>

#include <algorithm>

#include "storage/wal/verdict.h"

namespace taffrail {
namespace {

class EveryWalFinding : public testing::TestWithParam<int> {
 protected:
  static bool bit(int i) { return (GetParam() >> i & 1) != 0; }
  const WalFinding found{bit(0), bit(1), bit(2), bit(3), bit(4)};
};
INSTANTIATE_TEST_SUITE_P(, EveryWalFinding, testing::Range(0, 32));

TEST_P(EveryWalFinding, MatchesExactlyOneRule) {
  EXPECT_EQ(std::ranges::count_if(kWalRules, [&](const WalRule& r) { return r.matches(found); }),
            1);
}

TEST_P(EveryWalFinding, IsDamageIfItWasDurableAndTornIfItMayHaveBeen) {
  const WalVerdict::Loss loss = judge_wal(found).loss;
  if (found.numbered || found.last)
    EXPECT_EQ(loss, found.durable ? WalVerdict::kDamage : WalVerdict::kTorn);
  else
    EXPECT_EQ(loss, found.group_lost ? WalVerdict::kDamage : WalVerdict::kNone);
}

TEST_P(EveryWalFinding, DoubtsAllLogsUnlessAHeaderListsThem) {
  const WalVerdict verdict = judge_wal(found);
  EXPECT_EQ(verdict.logs == WalVerdict::kAll,
            verdict.loss != WalVerdict::kNone && !(found.numbered && found.logs_known));
}

TEST_P(EveryWalFinding, SkipsASequenceIfNoHeaderNumbersTheLoss) {
  EXPECT_EQ(judge_wal(found).skips_sequence, !found.numbered && found.last);
}

}  // namespace
}  // namespace taffrail
