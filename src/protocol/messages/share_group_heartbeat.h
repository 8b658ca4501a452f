// ShareGroupHeartbeat: a member of a share group joins, stays or leaves, and learns its
// partitions (KIP-932). Kafka protocol guide, "ShareGroupHeartbeat".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

struct ShareGroupHeartbeatResponse;

/// A field that is null has not changed since the last heartbeat.
struct ShareGroupHeartbeatRequest {
  static constexpr Api kApi{.key = ApiKey::kShareGroupHeartbeat,
                            .name = "ShareGroupHeartbeatRequest",
                            .versions = {1, 1},
                            .flexible_from = 0};
  using Response = ShareGroupHeartbeatResponse;

  static constexpr int32_t kJoin = 0;
  static constexpr int32_t kLeave = -1;

  std::string group_id = {};
  std::string member_id = {};  ///< The member chooses it.
  int32_t member_epoch = 0;    ///< One of the above, or the epoch of the last response.
  std::optional<std::string> rack_id = {};
  std::optional<std::vector<std::string>> subscribed_topic_names = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_id", self.group_id);
    walk("member_id", self.member_id);
    walk("member_epoch", self.member_epoch);
    walk("rack_id", self.rack_id);
    walk("subscribed_topic_names", self.subscribed_topic_names);
  }
  bool operator==(const ShareGroupHeartbeatRequest&) const = default;
};

struct ShareGroupHeartbeatResponse {
  static constexpr Api kApi =
      ShareGroupHeartbeatRequest::kApi.response("ShareGroupHeartbeatResponse");

  using Assignment = HeartbeatAssignment;

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  std::optional<std::string> member_id = {};
  int32_t member_epoch = 0;
  int32_t heartbeat_interval_ms = 0;
  std::optional<Assignment> assignment = {};  ///< Null: as before.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
    walk("member_id", self.member_id);
    walk("member_epoch", self.member_epoch);
    walk("heartbeat_interval_ms", self.heartbeat_interval_ms);
    walk("assignment", self.assignment);
  }
  bool operator==(const ShareGroupHeartbeatResponse&) const = default;
};

}  // namespace taffrail::protocol
