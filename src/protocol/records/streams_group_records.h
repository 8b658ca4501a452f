// The values of streams groups in __consumer_offsets (KIP-1071): types 17 and 19 to 23, in
// Kafka's own formats. The prefixes of keys and values are those of coordinator_records.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/fields.h"
#include "protocol/messages/streams_types.h"
#include "protocol/records/group_record_keys.h"

namespace taffrail::protocol {

/// Type 17.
struct StreamsGroupMetadataValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "StreamsGroupMetadataValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  int32_t epoch = 0;
  int64_t metadata_hash = 0;  ///< Hash of the topics that the topology names.
  /// The epoch of the topology if all its topics exist and fit it; otherwise -1.
  int32_t validated_topology_epoch = -1;
  /// The configs with which the target assignment was computed.
  std::optional<std::vector<StreamsKeyValue>> last_assignment_configs = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("epoch", self.epoch);
    walk("metadata_hash", self.metadata_hash);
    walk("validated_topology_epoch", self.validated_topology_epoch, since(0).tag(0));
    walk("last_assignment_configs", self.last_assignment_configs, since(0).tag(1));
  }
  bool operator==(const StreamsGroupMetadataValue&) const = default;
};

/// Type 19.
struct StreamsGroupMemberMetadataValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "StreamsGroupMemberMetadataValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  std::optional<std::string> instance_id = {};
  std::optional<std::string> rack_id = {};
  std::string client_id = {};
  std::string client_host = {};
  int32_t rebalance_timeout_ms = -1;
  int32_t topology_epoch = 0;
  std::string process_id = {};
  std::optional<StreamsEndpoint> user_endpoint = {};
  std::vector<StreamsKeyValue> client_tags = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("instance_id", self.instance_id);
    walk("rack_id", self.rack_id);
    walk("client_id", self.client_id);
    walk("client_host", self.client_host);
    walk("rebalance_timeout_ms", self.rebalance_timeout_ms);
    walk("topology_epoch", self.topology_epoch);
    walk("process_id", self.process_id);
    walk("user_endpoint", self.user_endpoint);
    walk("client_tags", self.client_tags);
  }
  bool operator==(const StreamsGroupMemberMetadataValue&) const = default;
};

/// Type 20.
struct StreamsGroupTargetAssignmentMetadataValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "StreamsGroupTargetAssignmentMetadataValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  int32_t assignment_epoch = 0;
  int64_t assignment_timestamp = 0;  ///< 0: unknown.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("assignment_epoch", self.assignment_epoch);
    walk("assignment_timestamp", self.assignment_timestamp, since(0).tag(0).ignorable());
  }
  bool operator==(const StreamsGroupTargetAssignmentMetadataValue&) const = default;
};

/// Type 21.
struct StreamsGroupTargetAssignmentMemberValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "StreamsGroupTargetAssignmentMemberValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  std::vector<StreamsTaskIds> active_tasks = {};
  std::vector<StreamsTaskIds> standby_tasks = {};
  std::vector<StreamsTaskIds> warmup_tasks = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("active_tasks", self.active_tasks);
    walk("standby_tasks", self.standby_tasks);
    walk("warmup_tasks", self.warmup_tasks);
  }
  bool operator==(const StreamsGroupTargetAssignmentMemberValue&) const = default;
};

/// Type 22.
struct StreamsGroupCurrentMemberAssignmentValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "StreamsGroupCurrentMemberAssignmentValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  /// The numbers are not those of a consumer group's member. A decoded value may be any number.
  enum class State : int8_t {
    kStable = 1,
    kUnrevokedTasks = 2,   ///< The member has tasks to give up.
    kUnreleasedTasks = 3,  ///< The member waits for tasks that others still have.
  };

  struct TaskIds {
    std::string subtopology_id = {};
    std::vector<int32_t> partitions = {};
    /// The epoch in which the member got each task; null: unknown.
    std::optional<std::vector<int32_t>> assignment_epochs = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("subtopology_id", self.subtopology_id);
      walk("partitions", self.partitions);
      walk("assignment_epochs", self.assignment_epochs, since(0).tag(0));
    }
    bool operator==(const TaskIds&) const = default;
  };

  int32_t member_epoch = 0;
  int32_t previous_member_epoch = 0;
  State state = State::kStable;
  std::vector<TaskIds> active_tasks = {};
  std::vector<TaskIds> standby_tasks = {};
  std::vector<TaskIds> warmup_tasks = {};
  std::vector<TaskIds> active_tasks_pending_revocation = {};
  std::vector<TaskIds> standby_tasks_pending_revocation = {};
  std::vector<TaskIds> warmup_tasks_pending_revocation = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("member_epoch", self.member_epoch);
    walk("previous_member_epoch", self.previous_member_epoch);
    walk("state", self.state);
    walk("active_tasks", self.active_tasks);
    walk("standby_tasks", self.standby_tasks);
    walk("warmup_tasks", self.warmup_tasks);
    walk("active_tasks_pending_revocation", self.active_tasks_pending_revocation);
    walk("standby_tasks_pending_revocation", self.standby_tasks_pending_revocation);
    walk("warmup_tasks_pending_revocation", self.warmup_tasks_pending_revocation);
  }
  bool operator==(const StreamsGroupCurrentMemberAssignmentValue&) const = default;
};

/// Type 23.
struct StreamsGroupTopologyValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "StreamsGroupTopologyValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  int32_t epoch = 0;
  std::vector<StreamsSubtopology> subtopologies = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("epoch", self.epoch);
    walk("subtopologies", self.subtopologies);
  }
  bool operator==(const StreamsGroupTopologyValue&) const = default;
};

}  // namespace taffrail::protocol
