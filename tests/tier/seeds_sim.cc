// Goal: runs with an object store reach what their steps stand for, and their files give the same
// runs. Method: written scenarios with expectations, and the first seeds.
#include <gtest/gtest.h>

#include "sim/kafka/sites/theme.h"

namespace taffrail::sim {
namespace {

std::string verdict_of_tier_steps(const std::string& lines) {
  const std::string start =
      "taffrail scenario, format 2\nbrokers 4\nclients 1\nlength_ms 8000\noperations 60\n"
      "transactions 1\ncompaction 1\nset tier.brokers 1\nset tier.local_bytes 1\n";
  return line_of(run_scenario(Scenario::parse(start + lines).value()).violation);
}

TEST(TierSeeds, ARewoundClusterClaimsItsBucketAndRemovesAgain) {
  EXPECT_EQ(verdict_of_tier_steps(
                "fault 1 tier what=copy_disks at=5s\nfault 2 tier what=trim at=5500ms amount=1\n"
                "fault 3 tier what=rewind at=7s\n"
                "expect buckets claimed>0\nexpect objects removed>0\n"),
            "");
}

TEST(TierSeeds, ALostLineStaysUntilItIsPurged) {
  EXPECT_EQ(verdict_of_tier_steps("fault 1 tier what=lose_log at=5s\nexpect lines purged>0\n"), "");
}

// In a third of the runs the topic has dropped no record yet, so its copy borrows nothing.
TEST(TierSeeds, APartitionThatIsLostWhileItBorrowsCanBeRestored) {
  std::string verdict = "unreached";
  for (int seed = 0; seed < 12 && verdict.starts_with("unreached"); ++seed)
    verdict = verdict_of_tier_steps("seed " + std::to_string(seed) +
                                    "\nfault 1 tier what=lose_log at=3s amount=2\n"
                                    "fault 2 hold at=3s for=5s when=tier.read_borrowed\n"
                                    "expect lost borrowers restored>0\nexpect lines purged>0\n");
  EXPECT_EQ(verdict, "");
}

TEST(TierSeeds, AFileGivesTheSameRunAsItsSeed) {
  for (uint64_t seed = 0; seed < 4; ++seed) {
    const Scenario drawn = tier_scenario(seed);
    std::vector<std::string> warnings;
    const Scenario read = Scenario::parse(drawn.print(), &warnings).value();
    EXPECT_EQ(warnings, std::vector<std::string>()) << seed;
    EXPECT_EQ(run_scenario(read).hash, run_scenario(drawn).hash) << seed;
  }
}

TEST(TierSeeds, OneDefaultSeedInTenHasAStoreAndEachHasAToken) {
  int tiered = 0;
  for (uint64_t seed = 0; seed < 400; ++seed) {
    tiered += has_tiers(Scenario::from_seed(seed)) ? 1 : 0;
    const Scenario drawn = tier_scenario(seed).stretched(seed % 3 == 0 ? 2 : 1);
    EXPECT_EQ(Scenario::from_token(drawn.token()).value().print(), drawn.print());
  }
  EXPECT_NEAR(tiered, 40, 12);
}

TEST(TierSeeds, AFaultThatCannotActGetsAWarning) {
  for (const char* lines : {"fault 1 tier at=2s", "set tier.brokers 1\nfault 1 lend at=2s"}) {
    std::vector<std::string> warnings;
    ASSERT_TRUE(Scenario::parse(std::string("taffrail scenario, format 2\n") + lines, &warnings));
    ASSERT_EQ(warnings.size(), 1U);
    EXPECT_TRUE(warnings[0].contains("object store"));
  }
}

}  // namespace
}  // namespace taffrail::sim
