// DescribeShareGroupOffsets: how far share groups have come in their partitions (KIP-932). Kafka
// protocol guide, "DescribeShareGroupOffsets".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct DescribeShareGroupOffsetsResponse;

/// v1 has the lag (KIP-1226).
struct DescribeShareGroupOffsetsRequest {
  static constexpr Api kApi{.key = ApiKey::kDescribeShareGroupOffsets,
                            .name = "DescribeShareGroupOffsetsRequest",
                            .versions = {0, 1},
                            .flexible_from = 0};
  using Response = DescribeShareGroupOffsetsResponse;

  static constexpr int16_t kIncludeQueuesTag = 10'010;

  struct Topic {
    std::string topic_name = {};
    std::vector<int32_t> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_name", self.topic_name);
      walk("partitions", self.partitions);
    }
    bool operator==(const Topic&) const = default;
  };

  struct Group {
    std::string group_id = {};
    std::optional<std::vector<Topic>> topics = {};  ///< Null: all topics of the group.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("group_id", self.group_id);
      walk("topics", self.topics);
    }
    bool operator==(const Group&) const = default;
  };

  std::vector<Group> groups = {};
  bool include_queues = false;  ///< Taffrail's own: the response has the state of each queue.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("groups", self.groups);
    walk("include_queues", self.include_queues, always().tag(kIncludeQueuesTag));
  }
  bool operator==(const DescribeShareGroupOffsetsRequest&) const = default;
};

struct DescribeShareGroupOffsetsResponse {
  static constexpr Api kApi =
      DescribeShareGroupOffsetsRequest::kApi.response("DescribeShareGroupOffsetsResponse");

  static constexpr int16_t kQueueTag = 10'010;

  /// Taffrail's own: the records of a queue by their state.
  struct Queue {
    int64_t locked_records = 0;
    int64_t waiting_records = 0;
    int64_t dying_records = 0;  ///< Their dead letters are not committed yet.
    int64_t new_records = 0;    ///< The queue has not looked at them yet.
    /// The age of the oldest unfinished record; -1: none or unknown.
    int64_t oldest_age_ms = -1;
    std::string stall_reason = {};  ///< Why the queue does not advance; empty if it does.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("locked_records", self.locked_records);
      walk("waiting_records", self.waiting_records);
      walk("dying_records", self.dying_records);
      walk("new_records", self.new_records);
      walk("oldest_age_ms", self.oldest_age_ms);
      walk("stall_reason", self.stall_reason);
    }
    bool operator==(const Queue&) const = default;
  };

  struct Partition {
    int32_t partition_index = 0;
    Offset start_offset = kNoOffset;  ///< All records below it are finished.
    int32_t leader_epoch = 0;
    int64_t lag = -1;
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::optional<Queue> queue = {};  ///< Only with include_queues.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition_index", self.partition_index);
      walk("start_offset", self.start_offset);
      walk("leader_epoch", self.leader_epoch);
      walk("lag", self.lag, since(1).ignorable());
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
      walk("queue", self.queue, always().tag(kQueueTag));
    }
    bool operator==(const Partition&) const = default;
  };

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

  struct Group {
    std::string group_id = {};
    std::vector<Topic> topics = {};
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("group_id", self.group_id);
      walk("topics", self.topics);
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
    }
    bool operator==(const Group&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  std::vector<Group> groups = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("groups", self.groups);
  }
  bool operator==(const DescribeShareGroupOffsetsResponse&) const = default;
};

}  // namespace taffrail::protocol
