#include "base/nearest_name.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/text/strings.h"

namespace taffrail {
namespace {

/// Letters to add, drop, change or swap with their neighbour until `a` is `b`.
size_t slips(std::string_view a, std::string_view b) {
  std::array<std::vector<size_t>, 3> rows;
  for (auto& row : rows) row.resize(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) rows[0][j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    auto& row = rows[i % 3];
    const auto& above = rows[(i + 2) % 3];
    const auto& two_above = rows[(i + 1) % 3];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      row[j] =
          std::min({above[j] + 1, row[j - 1] + 1, above[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        row[j] = std::min(row[j], two_above[j - 2] + 1);
    }
  }
  return rows[a.size() % 3][b.size()];
}

}  // namespace

std::string nearest_name(std::string_view word, const std::vector<std::string>& known) {
  const std::string typed = lower_case(std::string(word));
  std::string best;
  size_t fewest = SIZE_MAX;
  for (const std::string& candidate : known) {
    const std::string name = lower_case(candidate);
    size_t distance = slips(typed, name);
    // One is a prefix of the other: "desc" for "describe", "topics" for "topic".
    if (typed.size() >= 3 && name.size() >= 3 &&
        (name.starts_with(typed) || typed.starts_with(name)))
      distance = std::min<size_t>(distance, 1);
    // The shortest of several that begin so is the usual one: retention.ms, not retention.bytes.
    const bool nearer = distance < fewest || (distance == fewest && name.starts_with(typed) &&
                                              candidate.size() < best.size());
    if (distance <= std::max<size_t>(1, typed.size() / 3) && nearer) {
      fewest = distance;
      best = candidate;
    }
  }
  return best;
}

std::string hint_at_name(std::string_view word, const std::vector<std::string>& known) {
  if (const std::string near = nearest_name(word, known); !near.empty())
    return "; did you mean " + near + "?";
  const std::string part = std::string(word.substr(0, word.find('.'))) + ".";
  std::string list;
  for (const std::string& name : known)
    if (name.starts_with(part)) list += (list.empty() ? "; did you mean one of " : ", ") + name;
  return list.empty() ? list : list + "?";
}

}  // namespace taffrail
