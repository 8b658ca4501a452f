// AlterShareGroupOffsets: sets where a share group without members starts in its partitions
// (KIP-932). Kafka protocol guide, "AlterShareGroupOffsets".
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

struct AlterShareGroupOffsetsResponse;

struct AlterShareGroupOffsetsRequest {
  static constexpr Api kApi{.key = ApiKey::kAlterShareGroupOffsets,
                            .name = "AlterShareGroupOffsetsRequest",
                            .versions = {0, 0},
                            .flexible_from = 0};
  using Response = AlterShareGroupOffsetsResponse;

  static constexpr int16_t kModeTag = 10'010;
  static constexpr int16_t kTopicIdTag = 10'010;

  /// Taffrail's own. Only kReset needs a group without members. A decoded value may be any number.
  enum class Mode : int8_t {
    kReset = 0,
    kComplete = 1,  ///< Queues that exist stay as they are.
    kPurge = 2,     ///< Discards the records below start_offset, and leaves the others as they are.
  };

  struct Partition {
    int32_t partition_index = 0;
    Offset start_offset = Offset(0);
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition_index", self.partition_index);
      walk("start_offset", self.start_offset);
    }
    bool operator==(const Partition&) const = default;
  };

  struct Topic {
    std::string topic_name = {};
    std::vector<Partition> partitions = {};
    TopicId topic_id = {};  ///< Taffrail's own. Unless it is zero, the topic must have this id.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_name", self.topic_name);
      walk("partitions", self.partitions);
      walk("topic_id", self.topic_id, always().tag(kTopicIdTag));
    }
    bool operator==(const Topic&) const = default;
  };

  std::string group_id = {};
  std::vector<Topic> topics = {};
  Mode mode = Mode::kReset;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_id", self.group_id);
    walk("topics", self.topics);
    walk("mode", self.mode, always().tag(kModeTag));
  }
  bool operator==(const AlterShareGroupOffsetsRequest&) const = default;
};

struct AlterShareGroupOffsetsResponse {
  static constexpr Api kApi =
      AlterShareGroupOffsetsRequest::kApi.response("AlterShareGroupOffsetsResponse");

  using Partition = PartitionErrorWithMessage;

  struct Topic {
    std::string topic_name = {};
    TopicId topic_id = {};
    std::vector<Partition> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_name", self.topic_name);
      walk("topic_id", self.topic_id);
      walk("partitions", self.partitions);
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
  bool operator==(const AlterShareGroupOffsetsResponse&) const = default;
};

}  // namespace taffrail::protocol
