// Goal: moves that are no part of a retirement do not hold it up. Method: decisions on an image.
#include "controller/retiring.h"

#include <gtest/gtest.h>

#include "controller/support/small_cluster.h"

namespace taffrail {
namespace {

TEST(Retiring, OnlyItsOwnMovesCountAgainstTheLimit) {
  SmallCluster cluster(3);
  NewTopic stuck{.name = "stuck"};
  MovePartitionsCommand others;
  for (int32_t p = 0; p < static_cast<int32_t>(kRetiringMovesMax); ++p) {
    stuck.assignments.push_back({p, {BrokerId(1)}});
    others.partitions.push_back({"stuck", p, std::vector{BrokerId(2)}});
  }
  NewTopic held{.name = "held"};
  for (int32_t p = 0; p < 20; ++p) held.assignments.push_back({p, {BrokerId(3)}});
  cluster.run(CreateTopicsCommand{{stuck, held}});
  cluster.run(others);
  cluster.run(AlterConfigsCommand{
      {{4, "3", {{"taffrail.retire", AlterConfigsCommand::Op::kSet, "replicas"}}}}});
  const RetiringStep step = next_retiring_step(cluster.image, cluster.alive);
  ASSERT_EQ(step.moves.partitions.size(), kRetiringMovesMax);
  cluster.run(step.moves);
  EXPECT_TRUE(next_retiring_step(cluster.image, cluster.alive).moves.partitions.empty());
}

}  // namespace
}  // namespace taffrail
