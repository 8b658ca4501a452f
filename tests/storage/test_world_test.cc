// Goal: a test of storage fails if its body hangs, unless it has stopped the disk on purpose.
// Method: GoogleTest intercepts the failure.
#include "storage/support/test_world.h"

#include <gtest/gtest-spi.h>
#include <gtest/gtest.h>

namespace taffrail {
namespace {

TEST(TestWorldRun, FailsTheTestIfTheBodyHangs) {
  WaitQueue never;
  TestWorld world;
  const auto hang = [&](Task& task) { never.wait_through(task); };
  EXPECT_NONFATAL_FAILURE(world.run(hang), "the body did not finish");
}

}  // namespace
}  // namespace taffrail
