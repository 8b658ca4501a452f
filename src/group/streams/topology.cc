#include "group/streams/topology.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/text/strings.h"
#include "group/metadata_hash.h"

namespace taffrail::group {

using protocol::StreamsStatus;
using protocol::StreamsStatusCode;
using protocol::StreamsSubtopology;
using protocol::StreamsTopicInfo;

namespace {

using PartitionCounts = std::map<std::string, int32_t>;

std::string some_names(const std::set<std::string>& names) {
  constexpr size_t kNamedMax = 3;
  return joined_up_to(kNamedMax, names);
}

// Derives the partitions of repartition topics; `source_count(name)` gives those of a source topic.
// A topic that no source reaches is left out.
//
// Kafka passes over the subtopologies in order until nothing changes. The first writer of a topic
// with any known input decides, by the largest input that it knows by then. An application that
// comes from Kafka has topics of those sizes, so the order here is the same, but each subtopology
// is visited once.
PartitionCounts repartition_counts(const Subtopologies& all, const auto& source_count) {
  PartitionCounts counts;
  std::multimap<std::string_view, size_t> readers;
  for (size_t i = 0; i < all.size(); ++i) {
    for (const StreamsTopicInfo& topic : all[i].repartition_source_topics) {
      readers.emplace(topic.name, i);
      if (topic.partitions > 0) counts[topic.name] = topic.partitions;
    }
  }
  const auto largest_input = [&](const StreamsSubtopology& part) {
    int32_t most = 0;
    for (const std::string& name : part.source_topics) most = std::max(most, source_count(name));
    for (const StreamsTopicInfo& topic : part.repartition_source_topics)
      if (const auto it = counts.find(topic.name); it != counts.end())
        most = std::max(most, it->second);
    return most;
  };
  std::set<std::pair<size_t, size_t>> due;  // The pass, and the subtopology.
  std::vector<bool> reached(all.size());
  for (size_t i = 0; i < all.size(); ++i) {
    reached[i] = largest_input(all[i]) > 0;
    if (reached[i]) due.emplace(0, i);
  }
  while (!due.empty()) {
    const auto [pass, writer] = due.extract(due.begin()).value();
    const int32_t count = largest_input(all[writer]);
    for (const std::string& sink : all[writer].repartition_sink_topics) {
      if (!counts.emplace(sink, count).second) continue;
      for (auto [it, end] = readers.equal_range(sink); it != end; ++it) {
        if (reached[it->second]) continue;
        reached[it->second] = true;
        due.emplace(it->second > writer ? pass : pass + 1, it->second);
      }
    }
  }
  return counts;
}

std::optional<std::string> subtopology_fault(const StreamsSubtopology& part) {
  const std::string& id = part.subtopology_id;
  if (part.source_topics.empty() && part.repartition_source_topics.empty())
    return fmt::format("Subtopology {} reads no topic.", id);
  for (const StreamsTopicInfo& topic : part.state_changelog_topics)
    if (topic.partitions != 0)
      return fmt::format("Changelog topic {} must not set a number of partitions, but sets {}.",
                         topic.name, topic.partitions);
  for (const StreamsTopicInfo& topic : part.repartition_source_topics)
    if (topic.partitions < 0)
      return fmt::format("Repartition topic {} cannot have {} partitions.", topic.name,
                         topic.partitions);
  const auto all_below = [](const std::vector<int16_t>& indexes, size_t end) {
    return std::ranges::all_of(indexes, [&](int16_t i) { return i >= 0 && std::cmp_less(i, end); });
  };
  for (const protocol::StreamsCopartitionGroup& joined : part.copartition_groups)
    if (!all_below(joined.source_topics, part.source_topics.size()) ||
        !all_below(joined.repartition_source_topics, part.repartition_source_topics.size()) ||
        !all_below(joined.source_topic_regex, part.source_topic_regex.size()))
      return fmt::format("A copartition group names a topic that subtopology {} does not read.",
                         id);
  return std::nullopt;
}

size_t topics_named(const StreamsSubtopology& part) {
  size_t count = 0;
  for_each_topic(part, [&](const std::string&) { ++count; });
  for (const protocol::StreamsCopartitionGroup& joined : part.copartition_groups)
    count +=
        std::max<size_t>(joined.source_topics.size() + joined.repartition_source_topics.size(), 1);
  return count;
}

StreamsStatus wrong_partitions(std::string detail) {
  return {StreamsStatusCode::kIncorrectlyPartitionedTopics, std::move(detail), {}};
}

/// Lays out a well-formed topology whose source topics all exist.
class LayoutBuilder {
 public:
  LayoutBuilder(const Subtopologies& all, const PartitionCounts& existing, TopologyLayout& out)
      : all_(all), existing_(existing), out_(out) {}

  std::optional<StreamsStatus> build() {
    out_.internal = repartition_counts(all_, [&](const auto& name) { return existing_.at(name); });
    for (const StreamsSubtopology& part : all_)
      for (const auto& joined : part.copartition_groups)
        if (auto obstacle = copartition(part, joined)) return obstacle;
    if (auto obstacle = count_tasks()) return obstacle;
    return check_internal_topics();
  }

 private:
  int32_t partitions_of(const std::string& name) const {
    const auto it = existing_.find(name);
    return it != existing_.end() ? it->second : out_.internal.at(name);
  }

  // Source topics and repartition topics of a fixed size must agree, and the others follow them.
  std::optional<StreamsStatus> copartition(const StreamsSubtopology& part,
                                           const protocol::StreamsCopartitionGroup& joined) {
    PartitionCounts fixed;
    int32_t count = 0;
    for (const int16_t i : joined.source_topics) {
      const std::string& name = part.source_topics[static_cast<size_t>(i)];
      fixed[name] = partitions_of(name);
    }
    for (const int16_t i : joined.repartition_source_topics) {
      const StreamsTopicInfo& topic = part.repartition_source_topics[static_cast<size_t>(i)];
      if (topic.partitions > 0) fixed[topic.name] = topic.partitions;
      count = std::max(count, partitions_of(topic.name));
    }
    if (!fixed.empty()) count = fixed.begin()->second;
    for (const auto& [name, partitions] : fixed)
      if (partitions != count)
        return wrong_partitions(fmt::format(
            "The topics {} and {} must have the same number of partitions, but have {} and {}.",
            fixed.begin()->first, name, count, partitions));
    for (const int16_t i : joined.repartition_source_topics)
      out_.internal[part.repartition_source_topics[static_cast<size_t>(i)].name] = count;
    return std::nullopt;
  }

  std::optional<StreamsStatus> count_tasks() {
    int64_t tasks = 0;
    int64_t inputs = 0;
    for (const StreamsSubtopology& part : all_) {
      TopologyLayout::Part& laid = out_.parts[part.subtopology_id];
      for (const std::string& name : part.source_topics) laid.inputs[name] = partitions_of(name);
      for (const StreamsTopicInfo& topic : part.repartition_source_topics)
        laid.inputs[topic.name] = partitions_of(topic.name);
      for (const auto& [name, count] : laid.inputs) laid.tasks = std::max(laid.tasks, count);
      laid.is_stateful = !part.state_changelog_topics.empty();
      for (const StreamsTopicInfo& topic : part.state_changelog_topics)
        out_.internal[topic.name] = laid.tasks;
      tasks += laid.tasks;
      inputs += laid.tasks * std::ssize(laid.inputs);
    }
    if (tasks <= kStreamsTasksMax && inputs <= kStreamsInputsMax) return std::nullopt;
    return wrong_partitions(fmt::format(
        "The topology has {} tasks with {} inputs, and a group may have {} tasks with {} inputs.",
        tasks, inputs, kStreamsTasksMax, kStreamsInputsMax));
  }

  std::optional<StreamsStatus> check_internal_topics() {
    std::set<std::string> names;
    std::vector<StreamsTopicInfo> missing;
    for (const StreamsSubtopology& part : all_) {
      for (const auto* list : {&part.repartition_source_topics, &part.state_changelog_topics}) {
        for (const StreamsTopicInfo& topic : *list) {
          const int32_t wanted = out_.internal.at(topic.name);
          if (partitions_of(topic.name) != wanted)
            return wrong_partitions(
                fmt::format("The internal topic {} has {} partitions, and the topology needs {}.",
                            topic.name, partitions_of(topic.name), wanted));
          if (!existing_.contains(topic.name) && names.insert(topic.name).second)
            missing.emplace_back(topic).partitions = wanted;
        }
      }
    }
    if (missing.empty()) return std::nullopt;
    out_.missing = std::move(missing);
    return StreamsStatus{StreamsStatusCode::kMissingInternalTopics,
                         "Internal topics are missing: " + some_names(names),
                         {}};
  }

  const Subtopologies& all_;
  const PartitionCounts& existing_;
  TopologyLayout& out_;
};

}  // namespace

void sort_subtopologies(Subtopologies& subtopologies) {
  std::ranges::stable_sort(subtopologies, {}, [](const StreamsSubtopology& part) {
    return std::pair(part.subtopology_id.size(), std::string_view(part.subtopology_id));
  });
}

std::optional<std::string> topology_fault(const Subtopologies& subtopologies) {
  if (subtopologies.size() > kSubtopologiesMax)
    return fmt::format("The topology has {} subtopologies, and the limit is {}.",
                       subtopologies.size(), kSubtopologiesMax);
  std::set<std::string_view> ids;
  size_t named = 0;
  for (const StreamsSubtopology& part : subtopologies) {
    if (part.subtopology_id.size() > kSubtopologyIdBytesMax)
      return fmt::format("A subtopology id may have {} bytes.", kSubtopologyIdBytesMax);
    if (!ids.insert(part.subtopology_id).second)
      return fmt::format("Two subtopologies have the id {}.", part.subtopology_id);
    named += topics_named(part);
    if (named > kTopologyTopicsMax)
      return fmt::format("The topology names topics more than {} times.", kTopologyTopicsMax);
    if (auto fault = subtopology_fault(part)) return fault;
  }
  const PartitionCounts counts = repartition_counts(subtopologies, [](const auto&) { return 1; });
  for (const StreamsSubtopology& part : subtopologies)
    for (const StreamsTopicInfo& topic : part.repartition_source_topics)
      if (!counts.contains(topic.name))
        return fmt::format(
            "The number of partitions of repartition topic {} cannot be derived, because no "
            "source topic leads to it.",
            topic.name);
  return std::nullopt;
}

TopologyLayout lay_out(const Subtopologies& subtopologies, const Topics& topics) {
  TopologyLayout out;
  if (auto fault = topology_fault(subtopologies)) {
    out.obstacle = wrong_partitions(*std::move(fault));
    return out;
  }
  std::set<std::string> names;
  for (const StreamsSubtopology& part : subtopologies)
    for_each_topic(part, [&](const std::string& name) { names.insert(name); });
  out.metadata_hash = metadata_hash(names, topics);
  PartitionCounts existing;
  for (const std::string& name : names)
    if (const auto topic = topics.find(name); topic && topic->partitions > 0)
      existing[name] = topic->partitions;
  std::set<std::string> absent;
  for (const StreamsSubtopology& part : subtopologies)
    for (const std::string& name : part.source_topics)
      if (!existing.contains(name)) absent.insert(name);
  if (absent.empty())
    out.obstacle = LayoutBuilder(subtopologies, existing, out).build();
  else
    out.obstacle = StreamsStatus{StreamsStatusCode::kMissingSourceTopics,
                                 fmt::format("Source topics {} are missing.", some_names(absent)),
                                 {}};
  if (out.obstacle) out.parts.clear();
  return out;
}

}  // namespace taffrail::group
