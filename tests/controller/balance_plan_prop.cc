// Goal: a plan evens a cluster with nearly the fewest moves, harms no earlier goal, and ends.
// Method: plans for drawn clusters are carried out on the image, which is then counted anew.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <ranges>
#include <stdexcept>

#include "controller/support/balanced_cluster.h"

namespace taffrail {
namespace {

using ByBroker = std::map<BrokerId, int64_t>;

// Counts one topic, or all if `only` is zero.
ByBroker counts_of(const ClusterImage& image, bool leaders, TopicId only = {}) {
  ByBroker counts;
  for (const auto& [id, broker] : image.brokers()) counts[id] = 0;
  for (const auto& [id, topic] : image.topics())
    for (const PartitionRecord& partition : topic.partitions)
      for (const ReplicaId& replica : partition.replicas)
        if ((only.is_zero() || only == id) && (!leaders || replica == partition.replicas.front()))
          ++counts[replica.node];
  return counts;
}

int64_t spread_of(const ByBroker& counts) {
  const auto [least, most] = std::ranges::minmax(counts | std::views::values);
  return most - least;
}

int64_t sum_of(const ByBroker& counts) {
  int64_t sum = 0;
  for (const auto& [id, count] : counts) sum += count;
  return sum;
}

// No way to an even cluster has fewer copies: each broker has to reach the rounded-down mean.
int64_t fewest_copies(const ByBroker& counts) {
  const int64_t mean = sum_of(counts) / std::ssize(counts);
  int64_t missing = 0;
  for (const auto& [id, count] : counts) missing += std::max<int64_t>(mean - count, 0);
  return missing;
}

size_t racks_in(const ClusterImage& image, const std::vector<BrokerId>& brokers) {
  std::set<std::optional<std::string>> racks;
  for (const BrokerId id : brokers) racks.insert(image.find_broker(id)->rack);
  return racks.size();
}

void add_drawn_topics(GrowingCluster& cluster, CounterRandom& random, uint64_t replicas_max) {
  for (uint64_t t = 1 + random.below(12); t > 0; --t) {
    const uint64_t partitions = 1 + random.below(random.below(2) == 0 ? 3 : 24);
    cluster.create("t" + std::to_string(cluster.last_index.value), static_cast<int32_t>(partitions),
                   static_cast<int16_t>(1 + random.below(replicas_max)));
  }
}

// Some brokers have topics, and more brokers join.
GrowingCluster drawn_cluster(CounterRandom& random, bool with_racks) {
  const auto rack = [&] {
    return std::string(with_racks, static_cast<char>('a' + random.below(4)));
  };
  GrowingCluster cluster(0);
  for (uint64_t n = 1 + random.below(6); n > 0; --n) cluster.join(rack());
  add_drawn_topics(cluster, random, std::min<size_t>(cluster.alive.size(), 4));
  for (uint64_t n = random.below(5); n > 0; --n) cluster.join(rack());
  return cluster;
}

RC_GTEST_PROP(BalancePlans, EvenEveryTopicAndTheTotalsAndThenEnd, (uint64_t key)) {
  CounterRandom random(key);
  GrowingCluster cluster = drawn_cluster(random, false);
  cluster.carry_out(cluster.plan().moves);
  RC_ASSERT(cluster.plan().moves.empty());
  for (const auto& [id, topic] : cluster.image.topics()) {
    RC_ASSERT(spread_of(counts_of(cluster.image, false, id)) <= 1);
    RC_ASSERT(spread_of(counts_of(cluster.image, true, id)) <= 2);
  }
  const ByBroker totals = counts_of(cluster.image, false);
  RC_ASSERT(spread_of(totals) <= 1 + sum_of(totals) / std::ssize(totals) / 50);
}

RC_GTEST_PROP(BalancePlans, SpreadOverAllRacksAndNeverGather, (uint64_t key)) {
  CounterRandom random(key);
  GrowingCluster cluster = drawn_cluster(random, true);
  const BalancePlan plan = cluster.plan();
  for (const PlannedMove& move : plan.moves)
    RC_ASSERT(racks_in(cluster.image, move.to) >= racks_in(cluster.image, move.from));
  cluster.carry_out(plan.moves);
  RC_ASSERT(cluster.plan().moves.empty());
  const size_t racks = racks_in(cluster.image, cluster.alive);
  for (const auto& [id, topic] : cluster.image.topics())
    for (const PartitionRecord& partition : topic.partitions)
      RC_ASSERT(racks_in(cluster.image, brokers_of(partition.replicas)) ==
                std::min(racks, partition.replicas.size()));
}

// Each controller makes a few drawn moves of its plan, and then fails.
RC_GTEST_PROP(BalancePlans, EndAlthoughTheyAreInterrupted, (uint64_t key)) {
  CounterRandom random(key);
  GrowingCluster cluster = drawn_cluster(random, random.below(2) == 0);
  const size_t planned = cluster.plan().moves.size();
  size_t made = 0;
  for (BalancePlan plan = cluster.plan(); !plan.moves.empty(); plan = cluster.plan()) {
    const PartitionKey one = std::next(plan.moves.begin(), random.below(plan.moves.size()))->key;
    std::erase_if(plan.moves, [&](const auto& m) { return m.key != one && random.below(4) != 0; });
    cluster.carry_out(plan.moves);
    made += plan.moves.size();
    RC_ASSERT(made <= 2 * planned + 4);
  }
}

// The disks are recomputed from the image after each plan, as the brokers would report them.
RC_GTEST_PROP(BalancePlans, FillNoDiskAndEnd, (uint64_t key)) {
  CounterRandom random(key);
  GrowingCluster cluster = drawn_cluster(random, random.below(2) == 0);
  constexpr ByteCount kTotal = 10'000;
  Usage empty;
  for (const BrokerId id : cluster.alive)
    for (uint64_t d = 1 + random.below(2); d > 0; --d)
      empty.disks[id].push_back({kTotal, kTotal - random.below(9'000)});
  for (const auto& [id, topic] : cluster.image.topics())
    for (int32_t p = 0; p < std::ssize(topic.partitions); ++p)
      empty.partitions[{id, p}].size = random.below(random.below(8) == 0 ? 2'000 : 100);
  const auto take = [](Usage& usage, const PartitionKey& partition, BrokerId broker) {
    auto& disk = const_cast<DiskUsage&>(*usage.disk_of(broker, partition));
    disk.free -= std::min(disk.free, *usage.find(partition)->size);
    return disk.free;
  };
  for (int round = 0;; ++round) {
    RC_ASSERT(round < 20);
    Usage usage = empty;
    for (const auto& [partition, known] : empty.partitions)
      for (const ReplicaId& replica : cluster.image.find_partition(partition)->replicas)
        take(usage, partition, replica.node);
    const BalancePlan plan = cluster.plan(usage);
    if (plan.moves.empty()) break;
    // Nothing is freed here, so this holds for every order of the moves.
    for (const PlannedMove& move : plan.moves)
      for (const BrokerId to : added_brokers(move.from, move.to))
        RC_ASSERT(take(usage, move.key, to) >= kTotal / 5);
    cluster.carry_out(plan.moves);
  }
}

TEST(BalancePlan, AFourthBrokerTakesAtMostFivePercentMoreThanTheFewestCopies) {
  int64_t all_copies = 0;
  int64_t all_fewest = 0;
  for (uint64_t seed = 0; seed < 300; ++seed) {
    CounterRandom random(seed);
    GrowingCluster cluster(3);
    add_drawn_topics(cluster, random, 3);
    cluster.create("big", 12, 3);
    cluster.carry_out(cluster.plan().moves);
    cluster.join();
    const int64_t fewest = fewest_copies(counts_of(cluster.image, false));
    const auto copies = static_cast<int64_t>(cluster.carry_out(cluster.plan().moves));
    EXPECT_LE(copies * 10, fewest * 12) << "seed " << seed;
    const ByBroker leaders = counts_of(cluster.image, true);
    // A partition of one replica has no other leader to choose, and evening each topic comes first.
    const auto single = std::ranges::count_if(cluster.image.topics(), [](const auto& topic) {
      return topic.second.partitions.front().replicas.size() == 1;
    });
    EXPECT_LE(spread_of(leaders), single >= 3 ? 3 : 2) << "seed " << seed;
    all_copies += copies;
    all_fewest += fewest;
  }
  RecordProperty("copies", std::to_string(all_copies));
  RecordProperty("fewest", std::to_string(all_fewest));
  EXPECT_LE(all_copies * 100, all_fewest * 105);
}

TEST(BalancePlan, ANewBrokerRelievesOnlyItsOwnRack) {
  GrowingCluster cluster(3, "abc");
  cluster.create("t", 12, 3);
  cluster.join("a");
  // The plan for the counts must not undo the racks, or planning would never end.
  int turns = 0;
  const auto limit_turns = [&] {
    if (++turns > 100) throw std::runtime_error("planning does not end");
  };
  cluster.carry_out(
      plan_balance(ClusterLayout::of(cluster.image), {}, {.pause = limit_turns}).moves);
  EXPECT_EQ(counts_of(cluster.image, false),
            (ByBroker{{BrokerId(1), 6}, {BrokerId(2), 12}, {BrokerId(3), 12}, {BrokerId(4), 6}}));
}

TEST(BalancePlan, AnOverfullDiskGivesUpItsLargestReplica) {
  GrowingCluster cluster(2);
  const TopicId topic = cluster.create("t", 6, 1);
  Usage usage{{{BrokerId(1), {{1000, 100}}}, {BrokerId(2), {{1000, 900}}}}, {}};
  PartitionKey largest;
  for (int32_t p = 0; p < 6; ++p) {
    usage.partitions[{topic, p}].size = 60 + p;
    if (cluster.image.find_partition({topic, p})->replicas[0].node == BrokerId(1))
      largest = {topic, p};
  }
  const BalancePlan plan = cluster.plan(usage);
  ASSERT_EQ(plan.moves.size(), 1u);
  EXPECT_EQ(plan.moves.front().key, largest);
  EXPECT_EQ(plan.moves.front().goal, BalanceGoal::kDisks);
  EXPECT_EQ(plan.without_space, std::set{BrokerId(1)});
}

struct Corrections {
  size_t partitions = 0;
  size_t copies = 0;
  size_t reorders = 0;
};

// Creates drawn topics on balanced clusters of 2 to 13 brokers, extends every third topic, and lets
// the balancer correct each step.
Corrections correct_new_topics(int32_t racks, int16_t replicas_min, int16_t replicas_max) {
  Corrections sum;
  CounterRandom random(7);
  for (int32_t brokers = 2; brokers <= 13; ++brokers) {
    GrowingCluster cluster(0);
    for (int32_t i = 0; i < brokers; ++i) cluster.join(racks == 0 ? "" : std::to_string(i % racks));
    const auto correct = [&] {
      const BalancePlan plan = cluster.plan();
      sum.copies += cluster.carry_out(plan.moves);
      sum.reorders += std::ranges::count(plan.moves, BalanceGoal::kLeaders, &PlannedMove::goal);
    };
    for (int t = 0; t < 60; ++t) {
      const std::string name = "t" + std::to_string(t);
      auto partitions = static_cast<int32_t>(1 + random.below(t % 2 == 0 ? 3 : 30));
      const auto replicas = replicas_min + random.below(replicas_max - replicas_min + 1);
      cluster.create(name, partitions, static_cast<int16_t>(std::min<uint64_t>(replicas, brokers)));
      correct();
      if (t % 3 == 0) {
        partitions += static_cast<int32_t>(1 + random.below(8));
        EXPECT_EQ(
            cluster.run(CreatePartitionsCommand{{{name, partitions, {}}}}).items.at(0).message, "");
        correct();
      }
      sum.partitions += partitions;
    }
  }
  return sum;
}

TEST(BalancePlan, NewTopicsOnABalancedClusterNeedFewMoves) {
  const auto text = [](const Corrections& sum) {
    return std::to_string(sum.partitions) + " partitions, " + std::to_string(sum.copies) +
           " copies, " + std::to_string(sum.reorders) + " reorders";
  };
  EXPECT_EQ(text(correct_new_topics(0, 3, 3)), "7691 partitions, 0 copies, 9 reorders");
  EXPECT_EQ(text(correct_new_topics(3, 3, 3)), "7691 partitions, 0 copies, 7 reorders");
  EXPECT_EQ(text(correct_new_topics(0, 1, 4)), "7691 partitions, 0 copies, 15 reorders");
  EXPECT_EQ(text(correct_new_topics(3, 1, 4)), "7691 partitions, 27 copies, 84 reorders");
}

TEST(BalancePlan, TheTopicsOfOneRequestAreSpreadTogether) {
  GrowingCluster cluster(6);
  CreateTopicsCommand command;
  for (int t = 0; t < 60; ++t) command.topics.push_back({"t" + std::to_string(t), 1, 3});
  cluster.run(command);
  EXPECT_EQ(spread_of(counts_of(cluster.image, false)), 0);
  EXPECT_EQ(cluster.plan().moves.size(), 0u);
}

// A turn is 50,000 steps, so the count of pauses bounds the work without a clock.
TEST(BalancePlan, AHundredBrokersAndAHundredThousandPartitionsArePlannedInTurns) {
  std::string racks;
  for (int i = 0; i < 99; ++i) racks += static_cast<char>('a' + i % 3);
  GrowingCluster cluster(99, racks);
  for (int t = 0; t < 5; ++t) cluster.create("large" + std::to_string(t), 10'000, 3);
  for (int request = 0; request < 20; ++request) {
    CreateTopicsCommand command;
    for (int t = 0; t < 100; ++t)
      command.topics.push_back({"small" + std::to_string(request * 100 + t), 25, 3});
    cluster.run(command);
  }
  EXPECT_EQ(cluster.plan().moves.size(), 0u);
  cluster.join("a");
  int turns = 0;
  const BalancePlan plan =
      plan_balance(ClusterLayout::of(cluster.image), {}, {.pause = [&] { ++turns; }});
  RecordProperty("turns", turns);
  EXPECT_EQ(plan.moves.size(), 3'209u);
  EXPECT_GT(turns, 50);
  EXPECT_LT(turns, 4'000);
  const auto to_new = std::ranges::count_if(plan.moves, [](const PlannedMove& move) {
    return std::ranges::count(move.to, BrokerId(100)) > 0;
  });
  EXPECT_NEAR(static_cast<double>(to_new), 100'000 / 34, 70);
}

}  // namespace
}  // namespace taffrail
