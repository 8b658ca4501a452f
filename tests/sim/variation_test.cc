// Goal: the variations of a scenario are valid files that stay near it and keep its promises.
// Method: many variations of one file are compared with it, without being run.
#include "sim/explore/variation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "sim/kafka/model.h"

namespace taffrail::sim {
namespace {

struct Variations : testing::Test {
  const KafkaModel model;
  std::vector<std::string> warnings;
  const TrialPtr base =
      model
          .parse(
              "taffrail scenario, format 2\nseed 5\nset disk.sync 4ms\n"
              "fault 1 kill nodes=1 at=2s for=1s\nfault 2 bit_rot nodes=2 at=3s amount=1\n"
              "fault 3 power_cut at=4s when=raft.vote#1 for=1s\nfault 4 heal at=5s\n"
              "expect kill>0\n",
              warnings)
          .value();
};

TEST_F(Variations, AnotherSeedKeepsTheSettingsAndTheFaults) {
  for (const TrialPtr& given : {base, model.draw(7, {})}) {
    Scenario expected = Scenario::parse(given->print()).value();
    expected.seed = 9;
    expected.expected.clear();
    EXPECT_EQ(vary(model, *given, Variation::kSeed, 9)->print(), expected.print());
  }
}

TEST_F(Variations, AroundChangesUpToThreeFaultsAndDamagesNoFurtherBroker) {
  std::set<FaultKind> kinds;
  std::set<uint32_t> killed;
  for (uint64_t seed = 0; seed < 200; ++seed) {
    const TrialPtr varied = vary(model, *base, Variation::kAround, seed);
    SCOPED_TRACE(varied->print());
    ASSERT_TRUE(model.parse(varied->print(), warnings));
    const auto changed = std::ranges::count_if(varied->faults(), [&](const Fault& fault) {
      return std::ranges::count(base->faults(), fault) == 0;
    });
    EXPECT_LE(changed, 3);
    EXPECT_EQ(varied->faults().back(), base->faults().back());
    for (const Fault& fault : varied->faults()) {
      kinds.insert(fault.kind);
      if (fault.id == 1) killed.insert(fault.nodes.front());
      EXPECT_TRUE(!Profile::damages(fault.kind) || fault.nodes == std::vector<uint32_t>{1});
    }
  }
  EXPECT_GT(kinds.size(), 10u);
  EXPECT_THAT(killed, testing::IsSupersetOf({0u, 1u, 2u}));
}

}  // namespace
}  // namespace taffrail::sim
