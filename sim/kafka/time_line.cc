#include "sim/kafka/time_line.h"

#include <algorithm>
#include <map>

#include "controller/controller.h"
#include "sim/explore/story.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {
namespace {

using TopicNames = std::map<std::string, std::string>;

// Raft names groups by the id of their topic; people look for "orders-1".
TopicNames topic_names(SimCluster& cluster) {
  TopicNames names;
  for (uint32_t i = 0; i < cluster.broker_count(); ++i)
    if (taffrail::Node* node = cluster.node(i); node != nullptr && cluster.serving(i))
      for (const auto& [name, id] : node->context().controller().image().names())
        names.emplace(id.text() + "-", name + "-");
  names.emplace(kMetadataPartition.topic.text() + "-", std::string(kMetadataTopic) + "-");
  return names;
}

std::string with_names(std::string text, const TopicNames& names) {
  for (const auto& [id, name] : names)
    for (size_t at = text.find(id); at != std::string::npos; at = text.find(id, at + name.size()))
      text.replace(at, id.size(), name);
  return text;
}

}  // namespace

std::string print_time_line(SimCluster& cluster, const std::optional<Violation>& found,
                            const TimeLineFilter& filter) {
  const TopicNames names = topic_names(cluster);
  return time_line_of(cluster.world().trace(), found, filter,
                      [&](const std::string& text) { return with_names(text, names); });
}

}  // namespace taffrail::sim
