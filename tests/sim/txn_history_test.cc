// Goal: every oracle of transactions fires on the history that it is for, and none on a sound one.
// Method: histories made by hand around one transaction of two inputs.
#include "sim/kafka/checkers/txn_history.h"

#include <gtest/gtest.h>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {
namespace {

using TxnOutcome = TxnHistory::Outcome;

std::string first_invariant(const TxnHistory& history) {
  const std::vector<Violation> found = history.check();
  return found.empty() ? "" : found[0].invariant;
}

std::string verdict_on(TxnOutcome outcome, const std::vector<int64_t>& in_output, int64_t offset,
                       const std::vector<int64_t>& read = {}) {
  TxnHistory history;
  const uint64_t number = history.begin(0, 0, 2);
  history.settle(number, outcome);
  for (const int64_t input : read) history.read(0, {number, input});
  TxnHistory::Outputs outputs;
  for (const int64_t input : in_output) outputs[0].push_back({number, input});
  history.conclude(outputs, {{0, offset}});
  return first_invariant(history);
}

TEST(TxnHistory, SoundOnesPass) {
  EXPECT_EQ(verdict_on(TxnOutcome::kCommitted, {0, 1}, 2, {0}), "");
  EXPECT_EQ(verdict_on(TxnOutcome::kUnknown, {0, 1}, 2), "");
  EXPECT_EQ(verdict_on(TxnOutcome::kUnknown, {}, 0), "");
  EXPECT_EQ(verdict_on(TxnOutcome::kAborted, {}, 0), "");
}

TEST(TxnHistory, EachFaultHasItsName) {
  EXPECT_EQ(verdict_on(TxnOutcome::kUnknown, {0}, 2), "I-T1");
  EXPECT_EQ(verdict_on(TxnOutcome::kAborted, {0, 1}, 2), "I-T2");
  EXPECT_EQ(verdict_on(TxnOutcome::kCommitted, {0, 1, -1}, 2), "I-T2");
  EXPECT_EQ(verdict_on(TxnOutcome::kUnknown, {}, 0, {0}), "I-T2");
  EXPECT_EQ(verdict_on(TxnOutcome::kCommitted, {0, 1}, 2, {1}), "I-T2");
  EXPECT_EQ(verdict_on(TxnOutcome::kCommitted, {}, 0), "I-T7");
  EXPECT_EQ(verdict_on(TxnOutcome::kCommitted, {0, 1, 1}, 2), "I-T10");
  EXPECT_EQ(verdict_on(TxnOutcome::kCommitted, {0, 1}, 0), "I-T10");
  EXPECT_EQ(verdict_on(TxnOutcome::kAborted, {}, 2), "I-T10");
}

TEST(TxnHistory, ALaterCommitDoesNotExcuseAnEarlyRead) {
  TxnHistory history;
  const uint64_t number = history.begin(0, 0, 1);
  history.read(0, {number, 0});
  history.settle(number, TxnOutcome::kCommitted);
  EXPECT_EQ(first_invariant(history), "I-T2");
}

TEST(TxnScenario, IsReplayedByItsTokenAndByItsFile) {
  for (uint64_t seed = 0; seed < 10; ++seed) {
    const Scenario scenario = Scenario::with_group(seed).with_transactions();
    EXPECT_EQ(Scenario::from_token(scenario.token()).value().print(), scenario.print());
    EXPECT_EQ(Scenario::parse(scenario.print()).value().transactions, scenario.transactions);
  }
}

TEST(TxnScenario, CommitsAbortsAndRepeatsRequests) {
  const RunReport report = run_scenario(
      Scenario::parse("taffrail scenario, format 1\ntransactions 3\ndrawn_world 0\n").value());
  EXPECT_EQ(line_of(report.violation), "");
  EXPECT_GT(report.asides.at("transactions committed"), 20u);
  EXPECT_GT(report.asides.at("transactions aborted"), 0u);
  EXPECT_GT(report.asides.at("late transaction requests"), 0u);
}

}  // namespace
}  // namespace taffrail::sim
