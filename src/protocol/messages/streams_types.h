// Topologies, tasks and endpoints, as the requests and the records of streams groups name them
// (KIP-1071).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct StreamsKeyValue {
  std::string key = {};
  std::string value = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("key", self.key);
    walk("value", self.value);
  }
  bool operator==(const StreamsKeyValue&) const = default;
};

/// The address at which an application answers interactive queries.
struct StreamsEndpoint {
  std::string host = {};
  uint16_t port = 0;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("host", self.host);
    walk("port", self.port);
  }
  bool operator==(const StreamsEndpoint&) const = default;
};

/// Tasks of one subtopology. A task has the number of the partitions that it reads.
struct StreamsTaskIds {
  std::string subtopology_id = {};
  std::vector<int32_t> partitions = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("subtopology_id", self.subtopology_id);
    walk("partitions", self.partitions);
  }
  bool operator==(const StreamsTaskIds&) const = default;
};

/// The sum of a task's offsets in its changelogs.
struct StreamsTaskOffset {
  std::string subtopology_id = {};
  int32_t partition = 0;
  int64_t offset = 0;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("subtopology_id", self.subtopology_id);
    walk("partition", self.partition);
    walk("offset", self.offset);
  }
  bool operator==(const StreamsTaskOffset&) const = default;
};

/// A changelog or a repartition topic.
struct StreamsTopicInfo {
  std::string name = {};
  int32_t partitions = 0;          ///< 0: the coordinator derives the number.
  int16_t replication_factor = 0;  ///< 0: the default of the cluster.
  std::vector<StreamsKeyValue> topic_configs = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("name", self.name);
    walk("partitions", self.partitions);
    walk("replication_factor", self.replication_factor);
    walk("topic_configs", self.topic_configs);
  }
  bool operator==(const StreamsTopicInfo&) const = default;
};

/// Topics that need equal numbers of partitions, as indexes into the lists of their subtopology.
struct StreamsCopartitionGroup {
  std::vector<int16_t> source_topics = {};
  std::vector<int16_t> source_topic_regex = {};
  std::vector<int16_t> repartition_source_topics = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("source_topics", self.source_topics);
    walk("source_topic_regex", self.source_topic_regex);
    walk("repartition_source_topics", self.repartition_source_topics);
  }
  bool operator==(const StreamsCopartitionGroup&) const = default;
};

struct StreamsSubtopology {
  std::string subtopology_id = {};
  std::vector<std::string> source_topics = {};
  std::vector<std::string> source_topic_regex = {};
  std::vector<StreamsTopicInfo> state_changelog_topics = {};
  std::vector<std::string> repartition_sink_topics = {};
  std::vector<StreamsTopicInfo> repartition_source_topics = {};
  std::vector<StreamsCopartitionGroup> copartition_groups = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("subtopology_id", self.subtopology_id);
    walk("source_topics", self.source_topics);
    walk("source_topic_regex", self.source_topic_regex);
    walk("state_changelog_topics", self.state_changelog_topics);
    walk("repartition_sink_topics", self.repartition_sink_topics);
    walk("repartition_source_topics", self.repartition_source_topics);
    walk("copartition_groups", self.copartition_groups);
  }
  bool operator==(const StreamsSubtopology&) const = default;
};

}  // namespace taffrail::protocol
