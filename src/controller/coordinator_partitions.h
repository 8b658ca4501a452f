// How many partitions of an internal topic coordinate. A group or transactional id is hashed to one
// of them, so the number must not change when the topic is widened.
#pragma once

#include <cstdint>
#include <string_view>

#include "controller/image/cluster_image.h"

namespace taffrail {

/// Stored among the topic's configs when it is first widened. Clients can neither see nor change
/// it.
inline constexpr std::string_view kCoordinatorPartitions = "taffrail.coordinator.partitions";

inline int32_t coordinator_partitions(const TopicRecord& topic) {
  const auto kept = topic.configs.find(kCoordinatorPartitions);
  return static_cast<int32_t>(kept == topic.configs.end() ? std::ssize(topic.partitions)
                                                          : config_number(kept->second));
}

}  // namespace taffrail
