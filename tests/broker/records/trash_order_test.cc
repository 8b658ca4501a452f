// Goal: a full trash gives up what its users miss least. Method: lists of logs, and their order.
#include "node/shard/trash_order.h"

#include <gtest/gtest.h>

namespace taffrail {
namespace {

Evictable log_of(uint64_t topic, int64_t since, std::string_view team, int32_t partition = 0) {
  return {{Uuid{1, topic}, partition}, WallTime{since}, team, 1};
}

std::vector<uint64_t> topics_in_order(const std::vector<Evictable>& logs) {
  std::vector<uint64_t> topics;
  for (const PartitionKey& key : eviction_order(logs)) topics.push_back(key.topic.low);
  return topics;
}

TEST(TrashOrder, MovedReplicasGoFirstAndThenEmptyTopics) {
  std::vector logs{log_of(1, 10, ""), log_of(2, 20, ""), log_of(3, 30, "")};
  logs[1].is_empty = true;
  logs[2].is_moved = true;
  EXPECT_EQ(topics_in_order(logs), (std::vector<uint64_t>{3, 2, 1}));
}

TEST(TrashOrder, AnEmptyPartitionStaysWithTheRestOfItsTopic) {
  std::vector logs{log_of(1, 10, ""), log_of(2, 20, ""), log_of(2, 20, "", 1)};
  logs[1].is_empty = true;
  EXPECT_EQ(topics_in_order(logs), (std::vector<uint64_t>{1, 2, 2}));
}

TEST(TrashOrder, TheTeamThatHoldsMostLosesItsOldestTopic) {
  const std::vector<uint64_t> order = topics_in_order(
      {log_of(1, 10, "a-"), log_of(2, 40, "b-"), log_of(3, 30, "b-"), log_of(4, 50, "b-")});
  EXPECT_EQ(std::vector(order.begin(), order.begin() + 2), (std::vector<uint64_t>{3, 2}));
}

}  // namespace
}  // namespace taffrail
