// The topology of a streams group: whether it is well formed, and which tasks and internal topics
// follow from it. Both take time in proportion to its size, also if it has cycles.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "group/topics.h"
#include "protocol/messages/streams_group_heartbeat.h"

namespace taffrail::group {

using Subtopologies = std::vector<protocol::StreamsSubtopology>;

// The limits of a topology (docs/internals/bounds.md).
inline constexpr size_t kSubtopologiesMax = 1000;
inline constexpr size_t kSubtopologyIdBytesMax = 64;
/// A topic counts once for each list of a subtopology that names it.
inline constexpr size_t kTopologyTopicsMax = 10'000;
inline constexpr int64_t kStreamsTasksMax = 20'000;
/// The sum, over all tasks, of the topics that the task reads.
inline constexpr int64_t kStreamsInputsMax = 200'000;

/// Calls `visit(const std::string&)` for every topic that a subtopology reads or writes. It takes
/// the subtopologies of requests, records and descriptions.
void for_each_topic(const auto& subtopology, const auto& visit) {
  for (const std::string& name : subtopology.source_topics) visit(name);
  for (const std::string& name : subtopology.repartition_sink_topics) visit(name);
  for (const auto& topic : subtopology.repartition_source_topics) visit(topic.name);
  for (const auto& topic : subtopology.state_changelog_topics) visit(topic.name);
}

/// Sorts by id, and ids that are numbers by their value.
void sort_subtopologies(Subtopologies& subtopologies);

/// Why no set of topics can make this topology run; nothing if it is well formed. The spelling of
/// topic names is not checked.
std::optional<std::string> topology_fault(const Subtopologies& subtopologies);

/// A topology, applied to the topics that exist.
struct TopologyLayout {
  struct Part {
    int32_t tasks = 0;
    bool is_stateful = false;
    std::map<std::string, int32_t> inputs = {};  ///< The number of partitions, by topic.
  };

  /// Why the topology cannot run yet; nothing if it is ready.
  std::optional<protocol::StreamsStatus> obstacle;
  /// The internal topics to create, each with its number of partitions.
  std::vector<protocol::StreamsTopicInfo> missing;
  /// By subtopology id. It is empty unless the topology is ready.
  std::map<std::string, Part, std::less<>> parts;
  /// The number of partitions that each internal topic must have.
  std::map<std::string, int32_t> internal;
  int64_t metadata_hash = 0;
};

/// `subtopologies` must be sorted. A topology with a fault gets an obstacle that names the fault.
TopologyLayout lay_out(const Subtopologies& subtopologies, const Topics& topics);

}  // namespace taffrail::group
