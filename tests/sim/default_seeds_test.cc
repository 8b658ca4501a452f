// Goal: default seeds follow what users run, and do not become more expensive unseen.
// Method: the first seeds run, and their counters and events are added up.
#include <gtest/gtest.h>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {
namespace {

TEST(DefaultSeeds, FollowWhatUsersRunWithinABoundOnEvents) {
  constexpr uint64_t kSeeds = 400;
  // A new feature may raise this bound by a tenth.
  constexpr uint64_t kMeanEventsMax = 43'500;
  uint64_t events = 0;
  std::map<std::string, uint64_t> runs;
  for (uint64_t seed = 0; seed < kSeeds; ++seed) {
    RunReport report = run_scenario(Scenario::from_seed(seed));
    events += report.events;
    // The pipeline is a consumer group that commits transactions.
    for (const char* name : {"groups", "transactions committed"})
      report.reached[name] += report.reached["pipeline transactions"];
    for (const auto& [name, count] : report.reached) runs[name] += count > 0 ? 1 : 0;
  }
  EXPECT_LE(events / kSeeds, kMeanEventsMax);
  EXPECT_GE(runs["groups"], kSeeds / 5);
  EXPECT_GE(runs["transactions committed"], kSeeds / 5);
  for (const char* name :
       {"schemas registered", "records piped", "records read over HTTP", "orders carried out",
        "sealed promotions", "forced promotions", "backups restored"})
    EXPECT_GT(runs[name], 0U) << name;
}

}  // namespace
}  // namespace taffrail::sim
