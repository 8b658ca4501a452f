// Goal: no user's requests delay another user by more than one turn. Method: fibers hold their
// turns for a second of simulated time, and record the order in which they got them.
#include "runtime/fair_turns.h"

#include <gtest/gtest.h>

#include "sim/world/world.h"

namespace taffrail::sim {
namespace {

struct TurnWish {
  std::string user;
  size_t units = 1;
  Duration timeout = 100_s;
};

// A wish that timed out appears as "-".
std::string order_of_turns(FairTurns turns, const std::vector<TurnWish>& wishes) {
  World world(1);
  const NodeId node = world.add_node();
  world.start(node);
  std::string order;
  for (const TurnWish& wish : wishes) {
    world.spawn(node, "user", [&](Task& task, Runtime& runtime) {
      const auto turn = turns.take(task, wish.user, runtime.now() + wish.timeout, wish.units);
      order += turn ? wish.user : "-";
      (void)runtime.sleep_for(task, 1_s);
    });
    world.run_for(10_ms);
  }
  world.run_for(60_s);
  for (const TurnWish& wish : wishes) EXPECT_EQ(turns.held_by(wish.user), 0u);
  return order;
}

TEST(FairTurns, ServeWaitingUsersInRotation) {
  EXPECT_EQ(order_of_turns({1, 1}, {{"a"}, {"a"}, {"a"}, {"a"}, {"b"}, {"b"}, {"c"}}), "abcabaa");
}

TEST(FairTurns, AUserAtItsLimitHoldsNobodyUp) {
  EXPECT_EQ(order_of_turns({3, 2}, {{"a"}, {"a"}, {"a"}, {"b", 1, 1_ms}}), "aaba");
}

TEST(FairTurns, SmallRequestsWaitForALargeOneUntilItGivesUp) {
  EXPECT_EQ(order_of_turns({2, 2}, {{"a"}, {"b", 2}, {"c"}}), "abc");
  EXPECT_EQ(order_of_turns({2, 2}, {{"a"}, {"b", 2, 100_ms}, {"c", 1, 200_ms}}), "a-c");
}

}  // namespace
}  // namespace taffrail::sim
