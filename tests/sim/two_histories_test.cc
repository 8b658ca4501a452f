// Goal: a replica with another committed entry reports it before and after a restart, and stops
// only if a majority differs. Method: written scenarios, whose oracles judge that.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {
namespace {

TEST(TwoHistories, AreReportedBeforeAndAfterARestart) {
  for (const char* lines : {"set end.two_histories 1", "set end.two_histories 2",
                            "replicas 2\nset end.two_histories 1"}) {
    const Result<Scenario> scenario = Scenario::parse(fmt::format(
        "taffrail scenario, format 2\nlength_ms 3000\n{}\nfault 1 heal at=3s\n", lines));
    ASSERT_TRUE(scenario) << scenario.error().text();
    RunReport report = run_scenario(*scenario, {});
    EXPECT_EQ(line_of(report.violation), "") << lines;
    EXPECT_GE(report.reached["two histories"], 2U) << lines;
  }
}

}  // namespace
}  // namespace taffrail::sim
