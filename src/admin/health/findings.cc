#include "admin/health/findings.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

namespace taffrail::admin {
namespace {

// One partition stands for the others, because the reason may name it. Other places are listed.
std::string places_of_findings(const std::vector<const Finding*>& same) {
  constexpr size_t kListedMax = 3;
  const Finding& first = *same.front();
  const bool are_partitions = !first.of.empty() && first.of != first.where;
  const size_t listed = are_partitions ? 1 : std::min(kListedMax, same.size());
  std::string text = first.where;
  for (size_t i = 1; i < listed; ++i) text += ", " + same[i]->where;
  if (listed < same.size()) text += fmt::format(" and {} more", same.size() - listed);
  std::set<std::string_view> topics;
  for (const Finding* finding : same) topics.insert(finding->of);
  if (are_partitions && topics.size() > 1) text += fmt::format(" in {} topics", topics.size());
  return text;
}

}  // namespace

std::vector<MergedFinding> merge_by_cause(const Findings& findings) {
  std::vector<std::vector<const Finding*>> groups;
  std::map<std::tuple<std::string_view, bool, std::string_view>, size_t> indexes;
  for (const Finding& one : findings.all) {
    const auto [at, is_new] = indexes.try_emplace(
        {one.what, one.wrong, one.cause.empty() ? one.why : one.cause}, groups.size());
    if (is_new) groups.emplace_back();
    groups[at->second].push_back(&one);
  }
  std::vector<MergedFinding> merged;
  for (const auto& same : groups)
    merged.push_back({*same.front(), same.size(), places_of_findings(same)});
  return merged;
}

}  // namespace taffrail::admin
