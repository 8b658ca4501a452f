#include "sim/kafka/time_line.h"

#include <algorithm>
#include <map>

#include "controller/controller.h"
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

bool shows(const TimeLineFilter& filter, int32_t machine, const std::string& text) {
  if (machine < 0) return true;
  return (filter.nodes.empty() ||
          std::ranges::count(filter.nodes, static_cast<uint32_t>(machine) + 1) > 0) &&
         text.find(filter.about) != std::string::npos;
}

}  // namespace

std::string print_time_line(SimCluster& cluster, const std::optional<Violation>& found,
                            const TimeLineFilter& filter) {
  const TopicNames names = topic_names(cluster);
  Trace shown;
  shown.keep_time_line(true);
  bool marked = !found;
  const auto mark_before = [&](int64_t at_ns) {
    if (marked || at_ns <= found->at->ns) return;
    marked = true;
    shown.move_to(found->at->ns);
    shown.log(-1, "VIOLATION " + with_names(found->line(), names));
  };
  for (const Trace::Moment& moment : cluster.world().trace().time_line()) {
    mark_before(moment.at_ns);
    if (moment.at_ns < filter.from.ns) continue;
    const std::string text = with_names(moment.text, names);
    if (!shows(filter, moment.node, text)) continue;
    shown.move_to(moment.at_ns);
    shown.log(moment.node, text);
  }
  mark_before(INT64_MAX);
  return shown.story();
}

}  // namespace taffrail::sim
