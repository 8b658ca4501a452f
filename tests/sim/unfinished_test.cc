// Goal: a test fails if its body does not finish, even if it ignores the result of run_fiber().
// Method: bodies are cut short in each possible way, and GoogleTest intercepts the failure.
#include <gtest/gtest-spi.h>
#include <gtest/gtest.h>

#include "sim/kafka/checkers/inspect.h"
#include "sim/world/world.h"

namespace taffrail::sim {
namespace {

struct UnfinishedBody : testing::Test {
  UnfinishedBody() { world.start(node); }
  static void sleep_an_hour(Task& task, Runtime& runtime) { (void)runtime.sleep_for(task, 3600_s); }

  World world{1};
  NodeId node = world.add_node();
};

TEST_F(UnfinishedBody, FailsTheTestAtTheLimit) {
  EXPECT_NONFATAL_FAILURE(world.run_fiber(node, sleep_an_hour), "still waits after 60000 ms");
}

TEST_F(UnfinishedBody, FailsTheTestIfItsNodeRestarts) {
  world.after(1_s, [&] { world.restart(node); });
  EXPECT_NONFATAL_FAILURE(world.run_fiber(node, sleep_an_hour), "node n1 stopped");
}

TEST_F(UnfinishedBody, OfAnOracleFailsTheRunUnlessItsNodeRestarts) {
  world.after(1_s, [&] { world.restart(node); });
  inspect_on(world, node, sleep_an_hour);
  ASSERT_FALSE(world.failure());
  inspect_on(world, node, sleep_an_hour);
  ASSERT_TRUE(world.failure());
  EXPECT_EQ(world.failure()->invariant, "liveness");
}

TEST_F(UnfinishedBody, FailsTheTestIfTheRunFails) {
  world.after(1_s, [&] { world.fail_run(violated("example", "a checker objects")); });
  EXPECT_NONFATAL_FAILURE(world.run_fiber(node, sleep_an_hour), "a checker objects");
}

TEST_F(UnfinishedBody, IsLeftToTheCallerOfTryFiber) {
  EXPECT_FALSE(world.try_fiber(node, sleep_an_hour));
  EXPECT_TRUE(world.try_fiber(node, sleep_an_hour, 7200_s));
}

}  // namespace
}  // namespace taffrail::sim
