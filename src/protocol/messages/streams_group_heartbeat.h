// StreamsGroupHeartbeat: a member of a streams group joins, stays or leaves, and learns its
// tasks (KIP-1071). Kafka protocol guide, "StreamsGroupHeartbeat".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"
#include "protocol/messages/streams_types.h"

namespace taffrail::protocol {

/// A condition that keeps a group from running normally, and is no error of the request.
enum class StreamsStatusCode : int8_t {
  kStaleTopology = 0,
  kMissingSourceTopics = 1,
  kIncorrectlyPartitionedTopics = 2,
  kMissingInternalTopics = 3,
  kShutdownApplication = 4,
  kAssignmentDelayed = 5,
};

struct StreamsStatus {
  StreamsStatusCode status_code = StreamsStatusCode::kStaleTopology;
  std::string status_detail = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("status_code", self.status_code);
    walk("status_detail", self.status_detail);
  }
  bool operator==(const StreamsStatus&) const = default;
};

struct StreamsGroupHeartbeatResponse;

/// A field that is null, or -1 where there is no null, has not changed since the last heartbeat.
/// Clients send task offsets only from v1 on.
struct StreamsGroupHeartbeatRequest {
  static constexpr Api kApi{.key = ApiKey::kStreamsGroupHeartbeat,
                            .name = "StreamsGroupHeartbeatRequest",
                            .versions = {0, 1},
                            .flexible_from = 0};
  using Response = StreamsGroupHeartbeatResponse;

  static constexpr int32_t kJoin = 0;
  static constexpr int32_t kLeave = -1;
  static constexpr int32_t kLeaveForAWhile = -2;  ///< A static member that comes back.

  struct Topology {
    int32_t epoch = 0;
    std::vector<StreamsSubtopology> subtopologies = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("epoch", self.epoch);
      walk("subtopologies", self.subtopologies);
    }
    bool operator==(const Topology&) const = default;
  };

  std::string group_id = {};
  std::string member_id = {};  ///< The member chooses it.
  int32_t member_epoch = 0;    ///< One of the above, or the epoch of the last response.
  int32_t endpoint_information_epoch = 0;
  std::optional<std::string> instance_id = {};
  std::optional<std::string> rack_id = {};
  int32_t rebalance_timeout_ms = -1;
  std::optional<Topology> topology = {};  ///< A member sends it only when it joins.
  std::optional<std::vector<StreamsTaskIds>> active_tasks = {};
  std::optional<std::vector<StreamsTaskIds>> standby_tasks = {};
  std::optional<std::vector<StreamsTaskIds>> warmup_tasks = {};
  std::optional<std::string> process_id = {};
  std::optional<StreamsEndpoint> user_endpoint = {};
  std::optional<std::vector<StreamsKeyValue>> client_tags = {};
  std::optional<std::vector<StreamsTaskOffset>> task_offsets = {};
  std::optional<std::vector<StreamsTaskOffset>> task_end_offsets = {};
  bool shutdown_application = false;  ///< Asks all members to stop.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_id", self.group_id);
    walk("member_id", self.member_id);
    walk("member_epoch", self.member_epoch);
    walk("endpoint_information_epoch", self.endpoint_information_epoch);
    walk("instance_id", self.instance_id);
    walk("rack_id", self.rack_id);
    walk("rebalance_timeout_ms", self.rebalance_timeout_ms);
    walk("topology", self.topology);
    walk("active_tasks", self.active_tasks);
    walk("standby_tasks", self.standby_tasks);
    walk("warmup_tasks", self.warmup_tasks);
    walk("process_id", self.process_id);
    walk("user_endpoint", self.user_endpoint);
    walk("client_tags", self.client_tags);
    walk("task_offsets", self.task_offsets);
    walk("task_end_offsets", self.task_end_offsets);
    walk("shutdown_application", self.shutdown_application);
  }
  bool operator==(const StreamsGroupHeartbeatRequest&) const = default;
};

/// A list that is null has not changed since the last response.
struct StreamsGroupHeartbeatResponse {
  static constexpr Api kApi =
      StreamsGroupHeartbeatRequest::kApi.response("StreamsGroupHeartbeatResponse");

  using TopicPartitions = PartitionsOfTopic;

  struct EndpointPartitions {
    StreamsEndpoint user_endpoint = {};
    std::vector<TopicPartitions> active_partitions = {};
    std::vector<TopicPartitions> standby_partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("user_endpoint", self.user_endpoint);
      walk("active_partitions", self.active_partitions);
      walk("standby_partitions", self.standby_partitions);
    }
    bool operator==(const EndpointPartitions&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  std::string member_id = {};
  int32_t member_epoch = 0;
  int32_t heartbeat_interval_ms = 0;
  int32_t acceptable_recovery_lag_legacy = 0;
  int32_t task_offset_interval_ms = 0;
  int64_t acceptable_recovery_lag = -1;  ///< It concerns only warm-up tasks. -1: there is none.
  std::optional<std::vector<StreamsStatus>> status = std::vector<StreamsStatus>();
  std::optional<std::vector<StreamsTaskIds>> active_tasks = {};
  std::optional<std::vector<StreamsTaskIds>> standby_tasks = {};
  std::optional<std::vector<StreamsTaskIds>> warmup_tasks = {};
  bool topology_description_required = false;  ///< Asks for the topology's nodes (KIP-1331).
  int32_t endpoint_information_epoch = 0;
  std::optional<std::vector<EndpointPartitions>> partitions_by_user_endpoint = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
    walk("member_id", self.member_id);
    walk("member_epoch", self.member_epoch);
    walk("heartbeat_interval_ms", self.heartbeat_interval_ms);
    walk("acceptable_recovery_lag_legacy", self.acceptable_recovery_lag_legacy, until(0));
    walk("task_offset_interval_ms", self.task_offset_interval_ms);
    walk("acceptable_recovery_lag", self.acceptable_recovery_lag, since(1).ignorable());
    walk("status", self.status);
    walk("active_tasks", self.active_tasks);
    walk("standby_tasks", self.standby_tasks);
    walk("warmup_tasks", self.warmup_tasks);
    walk("topology_description_required", self.topology_description_required, since(1));
    walk("endpoint_information_epoch", self.endpoint_information_epoch);
    walk("partitions_by_user_endpoint", self.partitions_by_user_endpoint);
  }
  bool operator==(const StreamsGroupHeartbeatResponse&) const = default;
};

}  // namespace taffrail::protocol
