// Goal: a wait tells a late goal from a stuck one, and its time begins when the world is quiet.
// Method: goals that are functions of the simulated time.
#include "sim/kafka/wait.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace taffrail::sim {
namespace {

struct Waits : testing::Test {
  Waits() { world.start(node); }
  int64_t seconds() const { return (world.now() - Instant{}).ms() / 1000; }
  /// The goal is reached when `amount` returns 0.
  std::optional<Violation> await(const std::function<int64_t()>& amount) {
    return Wait(world, "test", 10_s).until([&]() -> std::optional<Missing> {
      if (amount() <= 0) return std::nullopt;
      return Missing("broker 2 is behind", static_cast<uint64_t>(amount()));
    });
  }

  World world{1};
  NodeId node = world.add_node();
};

TEST_F(Waits, AGoalWithinTheUsualTimeIsNotLate) {
  EXPECT_FALSE(await([&] { return seconds() < 9; }));
  EXPECT_FALSE(world.lateness);
}

TEST_F(Waits, ALateGoalIsSlowAndDoesNotFail) {
  EXPECT_FALSE(await([&] { return seconds() < 99; }));
  EXPECT_EQ(line_of(world.lateness), "slow: after 10 s of quiet, broker 2 is behind");
}

TEST_F(Waits, AStuckGoalFailsAfterTenUsualTimesAndIsDatedByTheFirst) {
  const std::optional<Violation> stuck = await([] { return 1; });
  ASSERT_EQ(line_of(stuck), "liveness: broker 2 is behind");
  EXPECT_EQ(stuck->cause, "test: broker N is behind");
  EXPECT_EQ(stuck->at, Instant{} + 10_s);
  EXPECT_EQ(seconds(), 100);
}

TEST_F(Waits, ProgressProlongsAWait) {
  EXPECT_FALSE(await([&] { return 5 - seconds() / 90; }));
  EXPECT_EQ(seconds(), 450);
}

TEST_F(Waits, ActivityIsNoProgress) {
  EXPECT_TRUE(await([&] { return 5 + seconds() % 3; }));
  EXPECT_EQ(seconds(), 100);
}

TEST_F(Waits, TimeCountsFromTheEndOfASyncThatOutlastsTheHeal) {
  world.disk(node).stick_syncs(Instant{} + 200_s);
  world.spawn(node, "sync",
              [](Task& task, Runtime& runtime) { (void)runtime.disk().sync_directory(task, ""); });
  world.run_for(1_s);
  world.heal();
  EXPECT_FALSE(await([&] { return seconds() < 209; }));
  EXPECT_FALSE(world.lateness);
}

TEST_F(Waits, AStuckDiskThatNothingUsesProlongsNoWait) {
  world.disk(node).stick_syncs(Instant{} + 200_s);
  EXPECT_TRUE(await([] { return 1; }));
  EXPECT_EQ(seconds(), 100);
}

TEST_F(Waits, AnAttemptThatUsesUpItsTimeDoublesTheNext) {
  std::vector<int64_t> timeouts;
  const auto client = [&](Task& task, Runtime& runtime) {
    Wait wait(world, "test", 10_s);
    const auto attempt = [&]() -> Result<> {
      timeouts.push_back(wait.timeout().ms() / 1000);
      TRY(runtime.sleep_for(task, std::min(wait.timeout(), 35_s)));
      return timeouts.back() < 35 ? fail(Errc::kTimedOut) : Result<>();
    };
    EXPECT_FALSE(wait.repeat(task, runtime, 100_ms, attempt, "it fails"));
  };
  world.run_fiber(node, client, 100_s);
  EXPECT_THAT(timeouts, testing::ElementsAre(10, 10, 20, 40));
}

}  // namespace
}  // namespace taffrail::sim
