// Goal: a user's jobs wait for at most one long job of another user, and short jobs for none.
// Method: jobs that only pause, each pause taking a simulated millisecond.
#include <gtest/gtest.h>

#include "partition/heavy_work.h"
#include "sim/world/world.h"

namespace taffrail {
namespace {

TEST(HeavyWork, ServesUsersInTurnsAndShortJobsBesideALongOne) {
  sim::World world(1);
  const sim::NodeId node = world.add_node();
  world.start(node);
  std::string finished;
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    HeavyWork work(runtime);
    Scope jobs;
    const auto start = [&](const char* user, int pauses) {
      runtime.spawn(jobs, "job", [&, user, pauses](Task& own) {
        EXPECT_TRUE(work.run(own, user, {}, [&](const CodecLimits& limits) {
          for (int i = 0; i < pauses; ++i)
            if (!runtime.sleep_for(own, 1_ms) || !limits.keep_going()) return;
          finished += user;
        }));
      });
    };
    for (int i = 0; i < 3; ++i) start("a", 1000);
    runtime.sleep_for(task, 300_ms).value();
    start("b", 1000);
    start("c", 5);
    jobs.join(task);
  });
  EXPECT_EQ(finished, "cabaa");
}

}  // namespace
}  // namespace taffrail
