// A request may name one topic in several entries, each with other partitions.
#pragma once

#include <algorithm>
#include <vector>

#include "api/items.h"

namespace taffrail::handlers {

/// Leaves one entry for each topic, in the place of its first, with each of its partitions once.
/// `key(topic)` gives an ItemKey.
template <class Topic, class Key>
void merge_repeated_topics(std::vector<Topic>& topics, Key key) {
  std::vector<std::pair<ItemKey, size_t>> sorted;
  sorted.reserve(topics.size());
  for (size_t i = 0; i < topics.size(); ++i) sorted.emplace_back(key(topics[i]), i);
  std::ranges::sort(sorted);
  std::vector<bool> is_merged(topics.size());
  for (size_t first = 0, i = 1; i < sorted.size(); ++i) {
    if (sorted[i].first != sorted[first].first) {
      first = i;
      continue;
    }
    std::vector<int32_t>& all = topics[sorted[first].second].partition_indexes;
    const std::vector<int32_t>& more = topics[sorted[i].second].partition_indexes;
    all.insert(all.end(), more.begin(), more.end());
    is_merged[sorted[i].second] = true;
  }
  size_t kept = 0;
  for (size_t i = 0; i < topics.size(); ++i) {
    if (is_merged[i]) continue;
    if (kept != i) topics[kept] = std::move(topics[i]);
    keep_first(topics[kept++].partition_indexes);
  }
  topics.resize(kept);
}

}  // namespace taffrail::handlers
