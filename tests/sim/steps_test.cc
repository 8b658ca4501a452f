// Goal: drawn scenarios strike at every step of the product equally often, and upgrade their
// brokers. Method: count what many seeds draw, and run written upgrades.
#include <gmock/gmock.h>

#include <algorithm>
#include <map>

#include "runtime/note.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/themes/clients.h"

namespace taffrail::sim {
namespace {

TEST(StepFaults, RareStepsAreAwaitedAsOftenAsCommonOnes) {
  std::map<std::string, int> awaited;
  for (uint64_t seed = 0; seed < 1'500; ++seed) {
    const Scenario scenario = Scenario::general(seed);
    for (const Fault& fault : scenario.faults) {
      if (!fault.when) continue;
      ++awaited[fault.when->note];
      EXPECT_TRUE(scenario.transactions > 0 || has_drawn_transactions(scenario) ||
                  !fault.when->note.starts_with("txn."))
          << seed;
    }
    EXPECT_FALSE(scenario.faults.back().waits()) << "the heal stays the last fault";
  }
  EXPECT_GT(awaited["raft.truncate"] * 2, awaited["raft.commit"]);
  EXPECT_GT(awaited["raft.commit"], 20);
  EXPECT_GT(awaited["txn.prepare"], 5);
}

TEST(Upgrades, AboutOneSeedInTwentyFiveHasOne) {
  int upgrades = 0;
  for (uint64_t seed = 0; seed < 800; ++seed)
    upgrades += RunSettings(Scenario::from_seed(seed)).get("upgrade.from_level") >= 0 ? 1 : 0;
  EXPECT_GT(upgrades, 20);
  EXPECT_LT(upgrades, 50);
}

TEST(Upgrades, TransactionsWaitForTheLastBroker) {
  const std::string text =
      "taffrail scenario, format 2\nlength_ms 6000\noperations 20\ntransactions 1\n"
      "compaction 1\nset upgrade.from_level 0\nexpect txn.prepare>0\n"
      "fault 1 upgrade nodes=1 at=2s\nfault 2 upgrade nodes=2 at=3s\n";
  Recording recording;
  RunReport report = run_scenario(Scenario::parse(text).value(), {.recording = &recording});
  EXPECT_EQ(line_of(report.violation), "");
  EXPECT_EQ(report.faults["upgrade"], 2u);
  const auto first = std::ranges::find(recording.notes, "txn.prepare", &RecordedNote::kind);
  ASSERT_NE(first, recording.notes.end());
  EXPECT_GT(first->at, Instant{} + 6_s) << "the heal upgrades the third broker";
}

}  // namespace
}  // namespace taffrail::sim
