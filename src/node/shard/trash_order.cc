#include "node/shard/trash_order.h"

#include <algorithm>
#include <deque>
#include <map>

namespace taffrail {

std::vector<PartitionKey> eviction_order(std::span<const Evictable> logs) {
  struct Topic {
    WallTime since;
    std::string_view team;
    uint64_t weight = 0;
    bool is_empty = true;
    std::vector<PartitionKey> keys;
  };
  std::map<std::pair<bool, TopicId>, Topic> topics;
  std::map<std::string_view, uint64_t> weights;
  for (const Evictable& log : logs) {
    Topic& topic = topics[{log.is_moved, log.key.topic}];
    topic.since = std::max(topic.since, log.since);
    topic.team = log.team;
    topic.weight += log.weight;
    topic.is_empty &= log.is_empty;
    topic.keys.push_back(log.key);
    weights[log.team] += log.weight;
  }
  using Teams = std::map<std::string_view, std::deque<const Topic*>>;
  std::map<int, Teams> ranks;
  for (const auto& [which, topic] : topics)
    ranks[which.first ? 0 : topic.is_empty ? 1 : 2][topic.team].push_back(&topic);
  std::vector<PartitionKey> order;
  for (auto& [rank, teams] : ranks) {
    for (auto& [team, own] : teams) std::ranges::stable_sort(own, {}, &Topic::since);
    while (!teams.empty()) {
      const auto team = std::ranges::max_element(
          teams, {}, [&](const Teams::value_type& one) { return weights[one.first]; });
      const Topic& topic = *team->second.front();
      order.insert(order.end(), topic.keys.begin(), topic.keys.end());
      weights[topic.team] -= topic.weight;
      team->second.pop_front();
      if (team->second.empty()) teams.erase(team);
    }
  }
  return order;
}

}  // namespace taffrail
