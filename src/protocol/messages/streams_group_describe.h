// StreamsGroupDescribe: streams groups, their topologies, members and tasks (KIP-1071). Kafka
// protocol guide, "StreamsGroupDescribe".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/enums.h"
#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/streams_types.h"

namespace taffrail::protocol {

struct StreamsGroupDescribeResponse;

/// v1 names the assignor (KIP-1357), and may ask for the nodes of the topology (KIP-1331).
struct StreamsGroupDescribeRequest {
  static constexpr Api kApi{.key = ApiKey::kStreamsGroupDescribe,
                            .name = "StreamsGroupDescribeRequest",
                            .versions = {0, 1},
                            .flexible_from = 0};
  using Response = StreamsGroupDescribeResponse;

  std::vector<std::string> group_ids = {};
  bool include_authorized_operations = false;
  bool include_topology_description = false;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_ids", self.group_ids);
    walk("include_authorized_operations", self.include_authorized_operations);
    walk("include_topology_description", self.include_topology_description, since(1));
  }
  bool operator==(const StreamsGroupDescribeRequest&) const = default;
};

struct StreamsGroupDescribeResponse {
  static constexpr Api kApi =
      StreamsGroupDescribeRequest::kApi.response("StreamsGroupDescribeResponse");

  struct Subtopology {
    std::string subtopology_id = {};
    std::vector<std::string> source_topics = {};
    std::vector<std::string> repartition_sink_topics = {};
    std::vector<StreamsTopicInfo> state_changelog_topics = {};
    std::vector<StreamsTopicInfo> repartition_source_topics = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("subtopology_id", self.subtopology_id);
      walk("source_topics", self.source_topics);
      walk("repartition_sink_topics", self.repartition_sink_topics);
      walk("state_changelog_topics", self.state_changelog_topics);
      walk("repartition_source_topics", self.repartition_source_topics);
    }
    bool operator==(const Subtopology&) const = default;
  };

  struct Topology {
    int32_t epoch = 0;
    std::optional<std::vector<Subtopology>> subtopologies = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("epoch", self.epoch);
      walk("subtopologies", self.subtopologies);
    }
    bool operator==(const Topology&) const = default;
  };

  struct Assignment {
    std::vector<StreamsTaskIds> active_tasks = {};
    std::vector<StreamsTaskIds> standby_tasks = {};
    std::vector<StreamsTaskIds> warmup_tasks = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("active_tasks", self.active_tasks);
      walk("standby_tasks", self.standby_tasks);
      walk("warmup_tasks", self.warmup_tasks);
    }
    bool operator==(const Assignment&) const = default;
  };

  struct Member {
    std::string member_id = {};
    int32_t member_epoch = 0;
    std::optional<std::string> instance_id = {};
    std::optional<std::string> rack_id = {};
    std::string client_id = {};
    std::string client_host = {};
    int32_t topology_epoch = 0;
    std::string process_id = {};
    std::optional<StreamsEndpoint> user_endpoint = {};
    std::vector<StreamsKeyValue> client_tags = {};
    std::vector<StreamsTaskOffset> task_offsets = {};
    std::vector<StreamsTaskOffset> task_end_offsets = {};
    Assignment assignment = {};
    Assignment target_assignment = {};
    bool is_classic = false;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("member_id", self.member_id);
      walk("member_epoch", self.member_epoch);
      walk("instance_id", self.instance_id);
      walk("rack_id", self.rack_id);
      walk("client_id", self.client_id);
      walk("client_host", self.client_host);
      walk("topology_epoch", self.topology_epoch);
      walk("process_id", self.process_id);
      walk("user_endpoint", self.user_endpoint);
      walk("client_tags", self.client_tags);
      walk("task_offsets", self.task_offsets);
      walk("task_end_offsets", self.task_end_offsets);
      walk("assignment", self.assignment);
      walk("target_assignment", self.target_assignment);
      walk("is_classic", self.is_classic);
    }
    bool operator==(const Member&) const = default;
  };

  struct Node {
    std::string name = {};
    int8_t node_type = 0;  ///< 1: source; 2: processor; 3: sink.
    std::vector<std::string> source_topics = {};
    std::optional<std::string> sink_topic = {};
    std::vector<std::string> stores = {};
    std::vector<std::string> successors = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name);
      walk("node_type", self.node_type);
      walk("source_topics", self.source_topics);
      walk("sink_topic", self.sink_topic);
      walk("stores", self.stores);
      walk("successors", self.successors);
    }
    bool operator==(const Node&) const = default;
  };

  struct SubtopologyNodes {
    std::string subtopology_id = {};
    std::vector<Node> nodes = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("subtopology_id", self.subtopology_id);
      walk("nodes", self.nodes);
    }
    bool operator==(const SubtopologyNodes&) const = default;
  };

  struct GlobalStore {
    Node source = {};
    Node processor = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("source", self.source);
      walk("processor", self.processor);
    }
    bool operator==(const GlobalStore&) const = default;
  };

  /// Kafka's brokers have it only with a plugin that stores it. Ours never have it.
  struct TopologyDescription {
    std::vector<SubtopologyNodes> subtopologies = {};
    std::vector<GlobalStore> global_stores = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("subtopologies", self.subtopologies);
      walk("global_stores", self.global_stores);
    }
    bool operator==(const TopologyDescription&) const = default;
  };

  enum class DescriptionStatus : int8_t { kNotRequested, kNotStored, kError, kAvailable };

  struct DescribedGroup {
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::string group_id = {};
    std::string group_state = {};  ///< "Stable"; empty with an error.
    int32_t group_epoch = 0;
    int32_t assignment_epoch = 0;
    std::optional<Topology> topology = {};
    std::vector<Member> members = {};
    int32_t authorized_operations = kNoAuthorizedOperations;
    std::optional<TopologyDescription> topology_description = {};
    DescriptionStatus topology_description_status = DescriptionStatus::kNotRequested;
    std::optional<std::string> assignor_name = {};  ///< Null with an error.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
      walk("group_id", self.group_id);
      walk("group_state", self.group_state);
      walk("group_epoch", self.group_epoch);
      walk("assignment_epoch", self.assignment_epoch);
      walk("topology", self.topology);
      walk("members", self.members);
      walk("authorized_operations", self.authorized_operations);
      walk("topology_description", self.topology_description, since(1));
      walk("topology_description_status", self.topology_description_status, since(1));
      walk("assignor_name", self.assignor_name, since(1).ignorable());
    }
    bool operator==(const DescribedGroup&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  std::vector<DescribedGroup> groups = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("groups", self.groups);
  }
  bool operator==(const StreamsGroupDescribeResponse&) const = default;
};

}  // namespace taffrail::protocol
