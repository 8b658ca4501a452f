// Assigns partitions to the members of a consumer group (KIP-848). Pure: the same members and
// topics give the same assignment, whatever order they are named in.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"

namespace taffrail::group {

/// Partitions by topic; sorted, each once, and no topic without any.
using PartitionSet = std::map<TopicId, std::vector<int32_t>>;

struct AssignorMember {
  std::optional<std::string> instance;
  const std::set<TopicId>* topics = nullptr;  ///< Subscribed topics that exist. Outlives the call.
  PartitionSet had;                           ///< What it was to have before.
};
using AssignorMembers = std::map<std::string, AssignorMember>;
/// How many partitions each topic has.
using AssignorTopics = std::map<TopicId, int32_t>;
using Assignment = std::map<std::string, PartitionSet>;

/// In the order of Kafka's group.consumer.assignors: the first is the default.
inline constexpr std::string_view kAssignors[] = {"uniform", "range"};

/// Assigns as evenly as subscriptions allow, moving as few partitions as possible.
Assignment assign_uniform(const AssignorMembers& members, const AssignorTopics& topics);
/// Gives each member a contiguous piece of each topic, so that partitions with the same number end
/// up together.
Assignment assign_range(const AssignorMembers& members, const AssignorTopics& topics);
/// By one of kAssignors.
Assignment assign(std::string_view assignor, const AssignorMembers& members,
                  const AssignorTopics& topics);

}  // namespace taffrail::group
