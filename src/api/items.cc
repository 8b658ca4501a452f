#include "api/items.h"

#include <algorithm>
#include <numeric>

#include "base/plant.h"

namespace taffrail::handlers {

const std::string& bounded_topic(const std::string& name) {
  constexpr size_t kTopicNameMax = 249;
  static const std::string kNoTopic;
  const bool bug_n80 = PLANT("N80 a name that no topic can have is copied for each partition");
  return name.size() <= kTopicNameMax || bug_n80 ? name : kNoTopic;
}

std::vector<bool> find_repeats(const std::vector<ItemKey>& keys) {
  std::vector<bool> repeats(keys.size());
  if (PLANT("N67 a name repeated in a request is answered each time")) return repeats;
  std::vector<uint32_t> order(keys.size());
  std::iota(order.begin(), order.end(), 0);
  if (!std::ranges::is_sorted(keys))
    std::ranges::stable_sort(order, [&](uint32_t a, uint32_t b) { return keys[a] < keys[b]; });
  for (size_t i = 1; i < order.size(); ++i)
    repeats[order[i]] = keys[order[i]] == keys[order[i - 1]];
  return repeats;
}

}  // namespace taffrail::handlers
