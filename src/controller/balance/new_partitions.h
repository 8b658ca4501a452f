// Where the replicas of new partitions go: for topics that are created, and for those that grow.
#pragma once

#include <expected>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "controller/balance/placement.h"
#include "controller/command_table.h"

namespace taffrail {

template <class T>
using OrRefusal = std::expected<T, Refusal>;

inline std::unexpected<Refusal> refuse(protocol::ErrorCode error, std::string message) {
  return std::unexpected(Refusal{error, std::move(message)});
}

/// What each broker has in the topics that are balanced, with the partitions that one command has
/// placed so far. The first placement of the command counts the image, which walks all partitions.
using BrokerLoads = std::optional<std::map<BrokerId, PlacementLoad>>;

/// Replicas on brokers of our choice. A majority of each partition is alive, so that it takes
/// writes at once. The others catch up when they are back: with a copy less, a topic that is made
/// while a broker restarts would have it for as long as it lives. `extended` is the topic that
/// gets the partitions, or null for a new topic.
OrRefusal<std::vector<PartitionRecord>> place(const ClusterImage& image, int32_t count,
                                              int16_t replicas, const TopicRecord* extended,
                                              BrokerLoads& loads, const DecisionContext& context);
/// Replicas on brokers that a person named. `replicas` is what every partition has to have; 0: what
/// the first one has.
OrRefusal<std::vector<PartitionRecord>> place_by_hand(
    const ClusterImage& image, std::span<const std::vector<BrokerId>> by_partition, size_t replicas,
    const DecisionContext& context);
/// Where each of its brokers keeps a partition hangs on its topic's id and its number: `partitions`
/// are those from `first` on.
void put_on_disks(const ClusterImage& image, const TopicId& topic, size_t first,
                  std::vector<PartitionRecord>& partitions);
/// Appends the record that keeps the balancer away from a topic, unless the topic has it already.
/// Below format level 3 there is no such record, and all topics become kUnrecorded instead.
void record_manual_placement(const ClusterImage& image, const TopicId& topic,
                             std::vector<MetadataRecord>& records);

}  // namespace taffrail
