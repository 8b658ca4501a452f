// Goal: brokers are emptied and topics resized by racks, the most endangered partition first, on
// brokers that can serve it. Method: plans and decisions on an image, with written-down usage.
#include "controller/balance/required_moves.h"

#include "controller/support/balanced_cluster.h"

namespace taffrail {
namespace {

struct RequiredMoves : testing::Test, GrowingCluster {
  using Ids = std::vector<int32_t>;
  RequiredMoves() : GrowingCluster(5, "abcac", kOperationsFormatLevel) {
    for (const BrokerId id : alive) usage.disks[id] = {{100_GiB, 100_GiB}};
  }

  static std::vector<BrokerId> on(const Ids& ids) { return {ids.begin(), ids.end()}; }
  /// Each partition is large, and is led by its first replica.
  TopicId assign(const std::string& name, const std::vector<Ids>& partitions) {
    NewTopic topic{.name = name};
    for (const Ids& ids : partitions)
      topic.assignments.emplace_back(topic.assignments.size(), on(ids));
    const TopicId id = run(CreateTopicsCommand{{topic}}).items.at(0).topic;
    for (const auto& [p, brokers] : topic.assignments)
      usage.partitions[{id, p}] = {1_GiB, brokers.front(), true, false, {}};
    return id;
  }
  std::string set(int8_t type, const std::string& name, const char* key, const char* value) {
    return run(AlterConfigsCommand{{{type, name, {{key, AlterConfigsCommand::Op::kSet, value}}}}})
        .items.at(0)
        .message;
  }
  std::string retire(const char* broker) { return set(4, broker, "taffrail.retire", "replicas"); }
  std::string resize(const char* topic, const char* to) {
    return set(2, topic, "taffrail.replicas", to);
  }
  void stop(int32_t id) {
    std::erase(alive, BrokerId(id));
    usage.disks.erase(BrokerId(id));
  }
  BalancePlan required() {
    return plan_required_moves(ClusterLayout::with_requirements(image, alive), usage);
  }
  std::vector<BrokerId> first_target() {
    const BalancePlan next = required();
    return next.moves.empty() ? on({}) : next.moves.front().to;
  }
  size_t step() {
    const auto moves = next_required_step(image, required(), moves_in_progress(image), usage).start;
    for (const ItemReply& item : start({moves.begin(), moves.end()}).items)
      EXPECT_EQ(item.message, "");
    return moves.size();
  }

  Usage usage;
};

TEST_F(RequiredMoves, ATargetIsInAnotherRackAndCanServeTheReplica) {
  const TopicId topic = assign("t", {{1, 2, 3}});
  retire("3");
  DiskUsage& disk = usage.disks[BrokerId(5)][0];
  disk.free = 7_GiB;
  EXPECT_EQ(first_target(), on({1, 2, 5}));
  disk.free = 6_GiB;
  EXPECT_EQ(first_target(), on({1, 2, 4}));
  disk = {100_GiB, 100_GiB, /*has_failed=*/true};
  EXPECT_EQ(first_target(), on({1, 2, 4}));
  usage.strays.insert({BrokerId(4), {topic, 0}});
  EXPECT_EQ(first_target(), on({}));
  EXPECT_EQ(required().without_space.size(), 2u);
}

TEST_F(RequiredMoves, TheFewestLiveReplicasGoFirst) {
  assign("t", {{1, 3, 4}, {1, 2, 3}});
  stop(2);
  retire("3");
  Ids order;
  for (const PlannedMove& move : required().moves) order.push_back(move.key.partition);
  EXPECT_EQ(order, (Ids{1, 0}));
}

TEST_F(RequiredMoves, OnlyMovesThatCopyTakeCapacity) {
  const TopicId topic = assign("t", std::vector<Ids>(8, {1, 2, 3}));
  assign("other", {{1}, {1}});
  run(MovePartitionsCommand{{{"other", 0, on({5})}, {"other", 1, on({5})}}});
  retire("3");
  EXPECT_EQ(step(), 2u);
  EXPECT_EQ(step(), 0u);
  usage.partitions.erase({topic, 0});
  EXPECT_EQ(step(), 1u) << "a running move has lost its leader";
  stop(5);
  EXPECT_EQ(step(), 2u) << "the others have lost their target";
}

TEST_F(RequiredMoves, AReplacedDiskTakesCapacity) {
  assign("t", {{1, 3}, {1, 2}, {1, 2}});
  BrokerRecord replaced = *image.find_broker(BrokerId(2));
  replaced.replica.disk = {9, 9};
  run(RegisterBrokerCommand{replaced, kFormatLevelMax});
  retire("3");
  EXPECT_EQ(step(), 0u);
  stop(2);
  EXPECT_EQ(step(), 1u);
}

TEST_F(RequiredMoves, AFactorIsCheckedStoredAndEndedByAnOperatorsMove) {
  const TopicId topic = assign("t", {{4}});
  for (const char* bad : {"0", "-1", "", "3x", "6", "65539"})
    EXPECT_NE(resize("t", bad), "") << bad;
  EXPECT_EQ(resize("t", "3"), "");
  EXPECT_EQ(ClusterImage::decode(image.encode()).value(), image);
  EXPECT_EQ(first_target(), on({4, 2, 3}));
  EXPECT_EQ(step(), 1u);
  run(CreatePartitionsCommand{{{"t", 2, std::nullopt}}});
  EXPECT_EQ(image.find_partition({topic, 1})->replicas.size(), 3u);
  run(MovePartitionsCommand{{{"t", 0, std::nullopt}}});
  EXPECT_TRUE(Requirements(image).are_met());
}

TEST_F(RequiredMoves, APartitionShrinksToSoundReplicasInDifferentRacks) {
  const TopicId topic = assign("t", {{2, 1, 3, 4}});
  resize("t", "3");
  EXPECT_EQ(first_target(), on({2, 3, 4}));
  stop(3);
  EXPECT_EQ(first_target(), on({2, 1, 4}));
  usage.partitions[{topic, 0}].is_damaged = true;
  EXPECT_EQ(step(), 0u);
  usage.partitions[{topic, 0}].is_damaged = false;
  EXPECT_EQ(step(), 1u);
}

TEST_F(RequiredMoves, InternalTopicsGrowToThreeOrNotAtAll) {
  create("t", 1, 1);
  assign("__transaction_state", {{1}});
  EXPECT_TRUE(Requirements(image).are_met());
  alive = on({1, 2});
  create("_schemas", 1, 1);
  EXPECT_EQ(first_target(), on({}));
  alive = on({1, 2, 3});
  EXPECT_EQ(first_target().size(), 3u);
}

}  // namespace
}  // namespace taffrail
