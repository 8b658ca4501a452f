// DeleteShareGroupOffsets: removes the state of a share group without members from whole topics
// (KIP-932). Kafka protocol guide, "DeleteShareGroupOffsets".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct DeleteShareGroupOffsetsResponse;

struct DeleteShareGroupOffsetsRequest {
  static constexpr Api kApi{.key = ApiKey::kDeleteShareGroupOffsets,
                            .name = "DeleteShareGroupOffsetsRequest",
                            .versions = {0, 0},
                            .flexible_from = 0};
  using Response = DeleteShareGroupOffsetsResponse;

  struct Topic {
    std::string topic_name = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) { walk("topic_name", self.topic_name); }
    bool operator==(const Topic&) const = default;
  };

  std::string group_id = {};
  std::vector<Topic> topics = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_id", self.group_id);
    walk("topics", self.topics);
  }
  bool operator==(const DeleteShareGroupOffsetsRequest&) const = default;
};

struct DeleteShareGroupOffsetsResponse {
  static constexpr Api kApi =
      DeleteShareGroupOffsetsRequest::kApi.response("DeleteShareGroupOffsetsResponse");

  struct Topic {
    std::string topic_name = {};
    TopicId topic_id = {};
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_name", self.topic_name);
      walk("topic_id", self.topic_id);
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
    }
    bool operator==(const Topic&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  std::vector<Topic> responses = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
    walk("responses", self.responses);
  }
  bool operator==(const DeleteShareGroupOffsetsResponse&) const = default;
};

}  // namespace taffrail::protocol
