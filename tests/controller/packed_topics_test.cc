// Goal: only small topics are packed, and only once every broker knows what that means. Method:
// topics are decided on a small image, and the shards of their partitions are counted.
#include <gtest/gtest.h>

#include <set>

#include "controller/configs/features.h"
#include "controller/support/small_cluster.h"

namespace taffrail {
namespace {

TopicId id_of_new_topic(const std::string& name, int32_t partitions,
                        int16_t level = kOperationsFormatLevel, bool packs = true) {
  SmallCluster cluster(1);
  EXPECT_TRUE(
      cluster.image.apply(SetFeature{std::string(kFormatVersion), level}, ++cluster.last_index));
  const CreateTopicsCommand command{{{.name = name, .partition_count = partitions}}, false};
  const DecisionContext context{.alive = cluster.alive,
                                .next_index = cluster.last_index + 1,
                                .random = &cluster.random,
                                .pack_small_topics = packs};
  const TopicId id = decide(cluster.image, command, context).reply.items.at(0).topic;
  EXPECT_FALSE(id.is_zero());
  return id;
}

size_t shards_used(TopicId id, int32_t partitions, NodeShape shape = 16) {
  std::set<ShardId> shards;
  for (int32_t p = 0; p < partitions; ++p) shards.insert(shard_of({id, p}, shape));
  return shards.size();
}

TEST(PackedTopics, UseOneShardOfEachDirectoryAndSpreadFurtherPartitions) {
  const TopicId id = id_of_new_topic("t", 8);
  EXPECT_EQ(shards_used(id, 8), 1u);
  EXPECT_EQ(shards_used(id, 8, {16, 3}), 3u);
  EXPECT_EQ(shards_used(id, 12), 5u);
}

TEST(PackedTopics, NeedFewPartitionsTheFormatLevelAndTheSetting) {
  EXPECT_EQ(shards_used(id_of_new_topic("t", 9), 9), 9u);
  EXPECT_EQ(shards_used(id_of_new_topic("t", 1), 6), 6u);
  EXPECT_EQ(shards_used(id_of_new_topic("t", 6, kQueueFormatLevel), 6), 6u);
  EXPECT_EQ(shards_used(id_of_new_topic("t", 6, kOperationsFormatLevel, false), 6), 6u);
  EXPECT_EQ(shards_used(id_of_new_topic("__consumer_offsets", 6), 6), 6u);
}

}  // namespace
}  // namespace taffrail
