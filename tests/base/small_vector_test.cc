// Goal: a SmallVector holds what a std::vector would, and destroys each element once.
// Method: random operations on two lists beside their models. The elements count their owners.
#include "base/small_vector.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include "base/random.h"

namespace taffrail {
namespace {

TEST(SmallVector, BehavesAsAVector) {
  using Element = std::pair<int, std::shared_ptr<int>>;
  const auto token = std::make_shared<int>();
  std::array<SmallVector<Element>, 2> lists;
  std::array<std::vector<Element>, 2> models;
  CounterRandom random(1);
  for (int step = 0; step < 5000; ++step) {
    const uint64_t operation = random.below(7);
    const size_t i = random.below(2);
    const size_t count = random.below(4);
    const auto apply = [&](auto& both) {
      if (operation == 0) both[i].push_back({step, token});
      if (operation == 1 && !both[i].empty()) both[i].push_back(both[i].front());
      if (operation == 2) both[i].resize(count);
      if (operation == 3) both[i].reserve(count);
      if (operation == 4) both[i].clear();
      if (operation == 5) both[i] = both[count % 2];
      if (operation == 6) both[i] = std::exchange(both[1 - i], {});
    };
    apply(lists);
    apply(models);
    int64_t owners = 1;
    for (size_t k = 0; k < 2; ++k) {
      ASSERT_TRUE(std::ranges::equal(lists[k], models[k])) << step;
      owners += 2 * std::ranges::count(models[k], token, &Element::second);
    }
    ASSERT_EQ(token.use_count(), owners) << step;
    ASSERT_EQ(lists[0] == lists[1], models[0] == models[1]) << step;
  }
}

}  // namespace
}  // namespace taffrail
