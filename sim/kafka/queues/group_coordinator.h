// Finds a group's coordinator by looking into the brokers, for clients that must know whether a
// request was sent, and to whom.
#pragma once

#include <optional>
#include <string_view>

#include "api/routing/on_groups.h"
#include "base/internal_topics.h"
#include "controller/controller.h"
#include "controller/coordinator_partitions.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// Nothing while __consumer_offsets does not exist.
inline std::optional<PartitionKey> log_of_group(const SimCluster& cluster, std::string_view group) {
  const Controller* controller = cluster.newest_controller();
  const TopicRecord* topic = controller ? controller->image().find_topic(kOffsetsTopic) : nullptr;
  if (topic == nullptr) return std::nullopt;
  return PartitionKey{topic->id, handlers::group_partition(group, coordinator_partitions(*topic))};
}

/// The broker, numbered from 0, that leads the group's log.
inline std::optional<uint32_t> broker_of_group(const SimCluster& cluster, std::string_view group) {
  const std::optional<PartitionKey> key = log_of_group(cluster, group);
  return key ? cluster.leader_of(*key) : std::nullopt;
}

}  // namespace taffrail::sim
