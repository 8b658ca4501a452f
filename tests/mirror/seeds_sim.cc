// Goal: runs with two clusters reach what their steps stand for, and their files give the same
// runs. Method: written scenarios with expectations, and the first seeds.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/kafka/sites/table.h"
#include "sim/kafka/sites/theme.h"

namespace taffrail::sim {
namespace {

std::string verdict_of(const std::string& lines) {
  const std::string start =
      "taffrail scenario, format 2\nbrokers 6\nclients 1\nlength_ms 6000\noperations 60\n"
      "transactions 1\ncompaction 1\nset mirror.brokers 3\nfault 1 mirror what=add at=2s\n";
  return line_of(run_scenario(Scenario::parse(start + lines).value()).violation);
}

TEST(MirrorSeeds, AFailoverIsFollowedByARescueAndAFailback) {
  EXPECT_EQ(verdict_of("fault 2 mirror what=force at=4s for=2s amount=1\n"
                       "fault 3 mirror what=rejoin at=5s\nfault 4 mirror what=switch at=5500ms\n"
                       "expect topics rescued>0\nexpect sealed promotions>0\n"),
            "");
}

TEST(MirrorSeeds, ARewoundSourceStopsItsCopy) {
  EXPECT_EQ(verdict_of("fault 2 mirror what=rewind at=4s for=2s amount=1\n"
                       "expect mirrored partitions stopped>0\n"),
            "");
}

TEST(MirrorSeeds, ASwitchFollowsALossAtTheSource) {
  EXPECT_EQ(verdict_of("fault 2 mirror what=rewind at=3s for=500ms\n"
                       "fault 3 mirror what=switch at=4s for=1s\n"
                       "expect entries lost>0\nexpect sealed promotions>0\n"),
            "");
}

TEST(MirrorSeeds, AStepGivesWayWhenTheOtherOperatorDeletesItsTopic) {
  EXPECT_EQ(verdict_of("fault 2 tier what=retain at=4s for=1500ms\n"
                       "fault 3 tier what=recreate by=second at=4500ms\n"
                       "expect procedures at the same time>0\nexpect procedures overtaken>0\n"),
            "");
}

TEST(MirrorSeeds, APromotedTopicIsBackedUpAndRestored) {
  EXPECT_EQ(verdict_of("set mirror.backups 1\nfault 2 mirror what=switch at=3s for=1s\n"
                       "fault 3 tier what=restore at=5s amount=1\n"
                       "expect sealed promotions>0\nexpect tables borrowed>0\n"),
            "");
}

TEST(MirrorSeeds, TheBackupOfASiteThatIsLostForGoodIsRestored) {
  EXPECT_EQ(verdict_of("set mirror.backups 1\nfault 2 mirror what=abandon at=5s\n"
                       "fault 3 heal at=6s\nexpect restores from a lost site>0\n"),
            "");
}

TEST(MirrorSeeds, EachStepThatAFileCanNameHasOneProcedure) {
  size_t names = 0;
  for (const FaultSyntax& kind : fault_kinds()) {
    if (!is_step({.kind = kind.kind})) continue;
    for (const std::string_view what : kind.words.front().values) {
      EXPECT_EQ(sites::row_of(kind.kind, what).what, what);
      ++names;
    }
  }
  EXPECT_EQ(names, sites::rows().size());
}

TEST(MirrorSeeds, AFileGivesTheSameRunAsItsSeed) {
  for (uint64_t seed = 0; seed < 4; ++seed) {
    const Scenario drawn = mirror_scenario(seed);
    std::vector<std::string> warnings;
    const Scenario read = Scenario::parse(drawn.print(), &warnings).value();
    EXPECT_THAT(warnings, testing::IsEmpty()) << seed;
    EXPECT_EQ(run_scenario(read).hash, run_scenario(drawn).hash) << seed;
  }
}

TEST(MirrorSeeds, OneDefaultSeedInSevenHasTwoClustersAndEachHasAToken) {
  int mirrored = 0;
  for (uint64_t seed = 0; seed < 400; ++seed) {
    mirrored += has_mirrors(Scenario::from_seed(seed)) ? 1 : 0;
    const Scenario drawn = mirror_scenario(seed).stretched(seed % 3 == 0 ? 2 : 1);
    EXPECT_EQ(Scenario::from_token(drawn.token()).value().print(), drawn.print());
  }
  EXPECT_NEAR(mirrored, 60, 18);
}

TEST(MirrorSeeds, AFaultForAnotherNumberOfClustersGetsAWarning) {
  for (const char* lines :
       {"fault 1 cut_sites at=2s", "set mirror.brokers 1\nfault 1 lend at=2s"}) {
    std::vector<std::string> warnings;
    ASSERT_TRUE(Scenario::parse(std::string("taffrail scenario, format 2\n") + lines, &warnings));
    EXPECT_THAT(warnings, testing::ElementsAre(testing::HasSubstr("cluster")));
  }
}

}  // namespace
}  // namespace taffrail::sim
