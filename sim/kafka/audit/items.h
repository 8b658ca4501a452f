// The partitions that a request or response names, as one flat list.
#pragma once

#include <algorithm>
#include <set>
#include <type_traits>

#include "sim/kafka/audit/evidence.h"

namespace taffrail::sim {

template <class Partition>
struct Item {
  std::string_view topic;
  TopicId id;
  int32_t index = 0;
  const Partition* fields = nullptr;

  auto place() const { return std::tuple(topic, id, index); }
  const Ledger* log(const Evidence& evidence) const { return evidence.find(topic, id, index); }
};

const auto& partitions_in(const auto& topic) {
  if constexpr (requires { topic.partition_data; })
    return topic.partition_data;
  else if constexpr (requires { topic.partition_responses; })
    return topic.partition_responses;
  else if constexpr (requires { topic.partition_indexes; })
    return topic.partition_indexes;
  else if constexpr (requires { topic.results_by_partition; })
    return topic.results_by_partition;
  else
    return topic.partitions;
}

auto items_of(const auto& topics) {
  using Partition = std::remove_cvref_t<decltype(partitions_in(topics[0])[0])>;
  std::vector<Item<Partition>> items;
  for (const auto& topic : topics) {
    for (const Partition& partition : partitions_in(topic)) {
      Item<Partition>& item = items.emplace_back();
      item.fields = &partition;
      if constexpr (requires { topic.name; })
        item.topic = topic.name;
      else
        item.topic = topic.topic;
      if constexpr (requires { topic.topic_id; }) item.id = topic.topic_id;
      if constexpr (requires { partition.index; })
        item.index = partition.index;
      else if constexpr (requires { partition.partition; })
        item.index = partition.partition;
      else if constexpr (requires { partition.partition_index; })
        item.index = partition.partition_index;
      else
        item.index = partition;
    }
  }
  return items;
}

/// The item of `items` for the partition of `other`; null if there is none, or more than one.
template <class Partition>
const Partition* counterpart(const std::vector<Item<Partition>>& items, const auto& other) {
  const auto is_same = [&](const auto& item) { return item.place() == other.place(); };
  if (std::ranges::count_if(items, is_same) != 1) return nullptr;
  return std::ranges::find_if(items, is_same)->fields;
}

/// A response has to name the partitions of its request, and no others.
Verdict check_places(const Evidence& evidence, const Exchange& call, std::string_view api,
                     const auto& asked, const auto& answered) {
  const auto lacks = [](const auto& items, const auto& item) {
    return std::ranges::none_of(items,
                                [&](const auto& one) { return one.place() == item.place(); });
  };
  for (const auto& item : asked)
    if (const Ledger* log = lacks(answered, item) ? item.log(evidence) : nullptr)
      return refuted(Rule::kMisplacedAnswer, call,
                     fmt::format("omits {} from its response to {}", log->name(), api), *log,
                     "was named in the request")
          .about(subject::log(log->name()));
  for (const auto& item : answered)
    if (const Ledger* log = lacks(asked, item) ? item.log(evidence) : nullptr)
      return refuted(Rule::kMisplacedAnswer, call,
                     fmt::format("names {} in its response to {}", log->name(), api), *log,
                     "was not named in the request")
          .about(subject::log(log->name()));
  return std::nullopt;
}

inline Subject offsets_in(const Ledger& log, Offset first, Offset last) {
  return subject::offsets(log.name(), std::min(first, last).value, std::max(first, last).value);
}

}  // namespace taffrail::sim
