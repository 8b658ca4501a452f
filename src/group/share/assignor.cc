#include "group/share/assignor.h"

#include <algorithm>
#include <tuple>

namespace taffrail::group {
namespace {

/// Replaces each partition by its place in `open`, and leaves out those that are not open.
PartitionSet places_in(const PartitionSet& open, const PartitionSet& set) {
  PartitionSet places;
  for (const auto& [topic, partitions] : set) {
    const auto all = open.find(topic);
    if (all == open.end()) continue;
    for (const int32_t partition : partitions)
      if (const auto at = std::ranges::lower_bound(all->second, partition);
          at != all->second.end() && *at == partition)
        places[topic].push_back(static_cast<int32_t>(at - all->second.begin()));
  }
  return places;
}

/// For each topic and place, the number of members that have it besides the first.
using Sharers = std::map<TopicId, std::vector<size_t>>;

PartitionSet share_one(const AssignorMember& member, Sharers& sharers) {
  std::optional<std::tuple<size_t, bool, TopicId, int32_t>> best;
  for (const TopicId& topic : *member.topics) {
    const auto counts = sharers.find(topic);
    if (counts == sharers.end()) continue;
    const auto had = member.had.find(topic);
    for (int32_t place = 0; const size_t count : counts->second) {
      const bool is_new =
          had == member.had.end() || !std::ranges::binary_search(had->second, place);
      const std::tuple candidate(count, is_new, topic, place++);
      if (!best || candidate < *best) best = candidate;
    }
  }
  if (!best) return {};
  const auto& [count, is_new, topic, place] = *best;
  ++sharers.at(topic)[static_cast<size_t>(place)];
  return {{topic, {place}}};
}

// assign_uniform() numbers partitions without gaps, so this works on their places in `open`.
Assignment spread_shared(const AssignorMembers& members, const PartitionSet& open) {
  AssignorTopics topics;
  Sharers sharers;
  for (const auto& [topic, partitions] : open) {
    topics[topic] = static_cast<int32_t>(partitions.size());
    sharers[topic].resize(partitions.size());
  }
  AssignorMembers placed = members;
  for (auto& [id, member] : placed) member.had = places_in(open, member.had);
  Assignment out = assign_uniform(placed, topics);
  // New members choose last, so that they displace nobody.
  for (const bool is_new : {false, true})
    for (const auto& [id, member] : placed)
      if (member.had.empty() == is_new && out[id].empty()) out[id] = share_one(member, sharers);
  for (auto& [id, set] : out)
    for (auto& [topic, places] : set)
      for (int32_t& place : places) place = open.at(topic)[static_cast<size_t>(place)];
  return out;
}

size_t partitions_in(const PartitionSet& set) {
  size_t count = 0;
  for (const auto& [topic, partitions] : set) count += partitions.size();
  return count;
}

// Until the next member joins, the newest is known by having had the most.
const std::string& newest_of(const AssignorMembers& members) {
  const auto rank = [](const auto& each) {
    const AssignorMember& member = each.second;
    return std::pair(member.had.empty() && !member.topics->empty(), partitions_in(member.had));
  };
  return std::ranges::max_element(members, {}, rank)->first;
}

}  // namespace

Assignment assign_shared(const AssignorMembers& members, const PartitionSet& open) {
  if (members.empty()) return {};
  Assignment out = spread_shared(members, open);
  if (partitions_in(open) > kSharedPartitionsMax) return out;
  const std::string& newest = newest_of(members);
  for (const auto& [id, member] : members) {
    if (members.size() > kSmallShareGroupMax && id != newest) continue;
    for (const auto& [topic, partitions] : open)
      if (member.topics->contains(topic)) out[id][topic] = partitions;
  }
  return out;
}

}  // namespace taffrail::group
