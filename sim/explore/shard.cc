#include "sim/explore/shard.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <numeric>

namespace taffrail::sim {
namespace {

/// How many numbers below `limit` have the shard's remainder.
uint64_t members_below(const SeedShard& shard, uint64_t limit) {
  return limit / shard.count + (limit % shard.count > shard.index ? 1 : 0);
}

/// The shards of each split, under the first shard of that split.
std::map<SeedShard, std::vector<SeedShard>> by_split(std::vector<SeedShard> shards) {
  std::ranges::sort(shards);
  std::map<SeedShard, std::vector<SeedShard>> splits;
  for (const SeedShard& shard : shards)
    splits[{shard.first, shard.end, shard.count}].push_back(shard);
  return splits;
}

}  // namespace

uint64_t SeedShard::size() const { return members_below(*this, end) - members_below(*this, first); }

uint64_t SeedShard::seed_at(uint64_t position) const {
  return (members_below(*this, first) + position) * count + index;
}

std::string SeedShard::text() const {
  return fmt::format("{}seeds {}..{}",
                     count > 1 ? fmt::format("shard {}/{} of ", index, count) : "", first,
                     end == kNoEnd ? "" : std::to_string(end));
}

std::optional<uint64_t> first_common_seed(const SeedShard& a, const SeedShard& b) {
  const uint64_t common = std::gcd(a.count, b.count);
  if (a.done == 0 || b.done == 0 || a.index % common != b.index % common) return std::nullopt;
  // The remainders of a's seeds, divided by b.count, repeat after at most b.count seeds.
  const uint64_t from = members_below(a, std::max(a.first, b.first)) - members_below(a, a.first);
  for (uint64_t at = from; at < a.done && at - from < b.count; ++at) {
    const uint64_t seed = a.seed_at(at);
    if (seed % b.count == b.index && seed <= b.seed_at(b.done - 1)) return seed;
  }
  return std::nullopt;
}

std::vector<SeedShard> combined(std::vector<SeedShard> shards) {
  std::vector<SeedShard> whole;
  for (const auto& [split, members] : by_split(std::move(shards))) {
    if (members.size() == split.count && std::ranges::all_of(members, &SeedShard::complete))
      whole.push_back({.first = split.first, .end = split.end, .done = split.end - split.first});
    else
      whole.insert(whole.end(), members.begin(), members.end());
  }
  std::ranges::sort(whole);
  const auto is_whole = [](const SeedShard& s) { return s.count == 1 && s.complete(); };
  std::vector<SeedShard> out;
  for (const SeedShard& shard : whole) {
    if (!out.empty() && is_whole(out.back()) && is_whole(shard) && out.back().end == shard.first) {
      out.back().end = shard.end;
      out.back().done += shard.done;
    } else {
      out.push_back(shard);
    }
  }
  return out;
}

std::vector<std::string> gaps_of(const std::vector<SeedShard>& shards) {
  std::vector<std::string> gaps;
  for (const auto& [split, members] : by_split(shards)) {
    auto member = members.begin();
    for (SeedShard wanted = split; wanted.index < split.count; ++wanted.index) {
      if (member == members.end() || member->index != wanted.index)
        gaps.push_back(wanted.text() + " is missing");
      for (; member != members.end() && member->index == wanted.index; ++member)
        if (member->cut_short)
          gaps.push_back(
              fmt::format("{} was cut short after {} seeds", member->text(), member->done));
    }
  }
  return gaps;
}

}  // namespace taffrail::sim
