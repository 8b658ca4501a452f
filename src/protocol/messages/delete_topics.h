// DeleteTopics. Kafka protocol guide, "DeleteTopics".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct DeleteTopicsResponse;

/// v4 is flexible; v6 names topics by name or id.
struct DeleteTopicsRequest {
  static constexpr Api kApi{.key = ApiKey::kDeleteTopics,
                            .name = "DeleteTopicsRequest",
                            .versions = {1, 6},
                            .flexible_from = 4};
  using Response = DeleteTopicsResponse;
  static constexpr int16_t kPurgeTag = 10'000;
  static constexpr int16_t kIncludeTrashTag = 10'001;

  struct Topic {
    std::optional<std::string> name = {};  ///< Null: by id.
    TopicId topic_id = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name, since(6));
      walk("topic_id", self.topic_id, since(6));
    }
    bool operator==(const Topic&) const = default;
  };

  std::vector<Topic> topics = {};
  std::vector<std::string> topic_names = {};  ///< Before v6.
  int32_t timeout_ms = 0;
  bool purge = false;          ///< Taffrail's own: the logs bypass the trash.
  bool include_trash = false;  ///< Taffrail's own: asks for `trash_ms` in the response.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("topics", self.topics, since(6));
    walk("topic_names", self.topic_names, until(5).ignorable());
    walk("timeout_ms", self.timeout_ms);
    walk("purge", self.purge, since(4).tag(kPurgeTag).ignorable());
    walk("include_trash", self.include_trash, since(4).tag(kIncludeTrashTag).ignorable());
  }
  bool operator==(const DeleteTopicsRequest&) const = default;
};

/// One entry per topic that was asked for.
struct DeleteTopicsResponse {
  static constexpr int16_t kTrashTag = 10'000;
  static constexpr Api kApi = DeleteTopicsRequest::kApi.response("DeleteTopicsResponse");

  struct Topic {
    std::optional<std::string> name = {};  ///< Null for an id that is not known.
    TopicId topic_id = {};
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    int64_t trash_ms = 0;  ///< Taffrail's own: how long the trash keeps the topic at most.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name, always().null_since(6));
      walk("topic_id", self.topic_id, since(6).ignorable());
      walk("error_code", self.error_code);
      walk("error_message", self.error_message, since(5).ignorable());
      walk("trash_ms", self.trash_ms, since(4).tag(kTrashTag).ignorable());
    }
    bool operator==(const Topic&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  std::vector<Topic> responses = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("responses", self.responses);
  }
  bool operator==(const DeleteTopicsResponse&) const = default;
};

}  // namespace taffrail::protocol
