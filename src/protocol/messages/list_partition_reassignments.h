// ListPartitionReassignments: which partitions move, from where and to where (KIP-455).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

struct ListPartitionReassignmentsResponse;

/// Taffrail's own: the plan and the progress of the balancer.
struct BalancingStatus {
  struct Broker {
    BrokerId broker_id = kNoBroker;
    int32_t replicas = 0;
    int32_t planned_replicas = 0;
    int32_t preferred_leaders = 0;
    int32_t planned_preferred_leaders = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("broker_id", self.broker_id);
      walk("replicas", self.replicas);
      walk("planned_replicas", self.planned_replicas);
      walk("preferred_leaders", self.preferred_leaders);
      walk("planned_preferred_leaders", self.planned_preferred_leaders);
    }
    bool operator==(const Broker&) const = default;
  };

  struct Move {
    std::string topic = {};
    int32_t partition_index = 0;
    std::vector<BrokerId> from = {};
    std::vector<BrokerId> to = {};
    std::string goal = {};
    bool is_running = false;
    int64_t total_bytes = 0;  ///< The bytes that its new replicas need; -1: unknown.
    int64_t copied_bytes = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic", self.topic);
      walk("partition_index", self.partition_index);
      walk("from", self.from);
      walk("to", self.to);
      walk("goal", self.goal);
      walk("is_running", self.is_running);
      walk("total_bytes", self.total_bytes);
      walk("copied_bytes", self.copied_bytes);
    }
    bool operator==(const Move&) const = default;
  };

  /// "balanced", "balancing", "paused", "stopped" or "blocked"; empty if only the topics were asked
  /// for, or if the broker has no balancer.
  std::string state = {};
  std::string reason = {};  ///< Why it is paused, stopped or blocked.
  int32_t running_moves = 0;
  int32_t waiting_moves = 0;
  int64_t remaining_bytes = 0;
  std::vector<Broker> brokers = {};
  std::vector<Move> moves = {};  ///< The running moves, and the first of the waiting ones.
  /// The topics that the balancer leaves alone (TopicPlacement in
  /// controller/image/cluster_image.h).
  std::vector<std::string> manual_topics = {};
  std::vector<std::string> unrecorded_topics = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("state", self.state);
    walk("reason", self.reason);
    walk("running_moves", self.running_moves);
    walk("waiting_moves", self.waiting_moves);
    walk("remaining_bytes", self.remaining_bytes);
    walk("brokers", self.brokers);
    walk("moves", self.moves);
    walk("manual_topics", self.manual_topics);
    walk("unrecorded_topics", self.unrecorded_topics);
  }
  bool operator==(const BalancingStatus&) const = default;
};

struct ListPartitionReassignmentsRequest {
  static constexpr Api kApi{.key = ApiKey::kListPartitionReassignments,
                            .name = "ListPartitionReassignmentsRequest",
                            .versions = {0, 0},
                            .flexible_from = 0};
  using Response = ListPartitionReassignmentsResponse;
  static constexpr int16_t kIncludeExcludedTag = 10'010;
  static constexpr int16_t kIncludePlanTag = 10'011;

  using Topic = PartitionIndexesByName;

  int32_t timeout_ms = 60000;
  std::optional<std::vector<Topic>> topics = {};  ///< Null: all.
  /// Taffrail's own: these ask for the topics of BalancingStatus, and for its other fields.
  bool include_excluded = false;
  bool include_plan = false;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("timeout_ms", self.timeout_ms);
    walk("topics", self.topics);
    walk("include_excluded", self.include_excluded, always().tag(kIncludeExcludedTag).ignorable());
    walk("include_plan", self.include_plan, always().tag(kIncludePlanTag).ignorable());
  }
  bool operator==(const ListPartitionReassignmentsRequest&) const = default;
};

struct ListPartitionReassignmentsResponse {
  static constexpr int16_t kBalancingTag = 10'010;
  static constexpr Api kApi =
      ListPartitionReassignmentsRequest::kApi.response("ListPartitionReassignmentsResponse");

  struct Partition {
    int32_t partition_index = 0;
    std::vector<BrokerId> replicas = {};  ///< All that have a log of it now.
    std::vector<BrokerId> adding_replicas = {};
    std::vector<BrokerId> removing_replicas = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition_index", self.partition_index);
      walk("replicas", self.replicas);
      walk("adding_replicas", self.adding_replicas);
      walk("removing_replicas", self.removing_replicas);
    }
    bool operator==(const Partition&) const = default;
  };

  struct Topic {
    std::string name = {};
    std::vector<Partition> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name);
      walk("partitions", self.partitions);
    }
    bool operator==(const Topic&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  std::vector<Topic> topics = {};
  BalancingStatus balancing = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
    walk("topics", self.topics);
    walk("balancing", self.balancing, always().tag(kBalancingTag).ignorable());
  }
  bool operator==(const ListPartitionReassignmentsResponse&) const = default;
};

}  // namespace taffrail::protocol
