// ShareAcknowledge: a member of a share group acknowledges records without a fetch (KIP-932).
// Kafka protocol guide, "ShareAcknowledge".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/queue_schedule.h"
#include "protocol/messages/share_session.h"

namespace taffrail::protocol {

struct ShareAcknowledgeResponse;

/// v2 has renewals.
struct ShareAcknowledgeRequest {
  static constexpr Api kApi{.key = ApiKey::kShareAcknowledge,
                            .name = "ShareAcknowledgeRequest",
                            .versions = {1, 2},
                            .flexible_from = 0};
  using Response = ShareAcknowledgeResponse;

  std::optional<std::string> group_id = {};
  std::optional<std::string> member_id = {};
  int32_t share_session_epoch = 0;
  bool is_renew_ack = false;  ///< Whether some acknowledgement is a renewal.
  std::vector<ShareTopic> topics = {};
  std::optional<ScheduleQuestion> schedule = {};  ///< Taffrail's own.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_id", self.group_id);
    walk("member_id", self.member_id);
    walk("share_session_epoch", self.share_session_epoch);
    walk("is_renew_ack", self.is_renew_ack, since(2));
    walk("topics", self.topics);
    walk("schedule", self.schedule, always().tag(kScheduleTag));
  }
  bool operator==(const ShareAcknowledgeRequest&) const = default;
};

struct ShareAcknowledgeResponse {
  static constexpr Api kApi = ShareAcknowledgeRequest::kApi.response("ShareAcknowledgeResponse");

  struct Partition {
    int32_t partition_index = 0;
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    ShareLeader current_leader = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition_index", self.partition_index);
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
      walk("current_leader", self.current_leader);
    }
    bool operator==(const Partition&) const = default;
  };

  struct Topic {
    TopicId topic_id = {};
    std::vector<Partition> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_id", self.topic_id);
      walk("partitions", self.partitions);
    }
    bool operator==(const Topic&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  int32_t acquisition_lock_timeout_ms = 0;
  std::vector<Topic> responses = {};
  std::vector<ShareNode> node_endpoints = {};
  std::optional<ScheduleAnswer> schedule = {};  ///< Taffrail's own.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
    walk("acquisition_lock_timeout_ms", self.acquisition_lock_timeout_ms, since(2).ignorable());
    walk("responses", self.responses);
    walk("node_endpoints", self.node_endpoints);
    walk("schedule", self.schedule, always().tag(kScheduleTag));
  }
  bool operator==(const ShareAcknowledgeResponse&) const = default;
};

}  // namespace taffrail::protocol
