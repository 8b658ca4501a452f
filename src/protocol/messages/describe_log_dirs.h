// DescribeLogDirs: what lies in the directories of the broker that is asked, and how large it is
// (KIP-113).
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

struct DescribeLogDirsResponse;

/// v3 adds the error, v4 the sizes of the disk (KIP-827), v5 cordoned directories. v2 is flexible.
struct DescribeLogDirsRequest {
  static constexpr Api kApi{.key = ApiKey::kDescribeLogDirs,
                            .name = "DescribeLogDirsRequest",
                            .versions = {1, 5},
                            .flexible_from = 2};
  using Response = DescribeLogDirsResponse;
  static constexpr int16_t kIncludeReplicasTag = 10'010;
  static constexpr int16_t kTrashTag = 10'020;

  using Topic = PartitionsOfTopic;

  std::optional<std::vector<Topic>> topics = {};  ///< Null: all.
  bool include_replicas = false;  ///< Taffrail's own: asks for DescribeLogDirsResponse::replicas.
  Slice trash = {};               ///< Taffrail's own: a TrashRequest, which replaces the rest.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("topics", self.topics);
    walk("include_replicas", self.include_replicas, since(2).tag(kIncludeReplicasTag).ignorable());
    walk("trash", self.trash, since(2).tag(kTrashTag).ignorable());
  }
  bool operator==(const DescribeLogDirsRequest&) const = default;
};

struct DescribeLogDirsResponse {
  /// Far from those that Kafka gives out, which other clients know; they pass over this one.
  static constexpr int16_t kTroublesTag = 10'000;
  static constexpr int16_t kFullTag = 10'001;
  static constexpr int16_t kCleanableTag = 10'002;
  static constexpr int16_t kCompactedAtTag = 10'003;
  static constexpr int16_t kReservedTag = 10'004;
  static constexpr int16_t kReplicasTag = 10'010;
  static constexpr int16_t kNoticesTag = 10'011;
  static constexpr int16_t kShareGroupsTag = 10'012;

  static constexpr Api kApi = DescribeLogDirsRequest::kApi.response("DescribeLogDirsResponse");

  struct Partition {
    int32_t partition_index = 0;
    int64_t partition_size = 0;  ///< Bytes.
    int64_t offset_lag = 0;      ///< How far the replica is behind the high watermark.
    bool is_future_key = false;
    /// Taffrail's own, for compacted topics: what could be compacted now, and when the last pass
    /// ended.
    int64_t cleanable_bytes = -1;
    int64_t compacted_at_ms = -1;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition_index", self.partition_index);
      walk("partition_size", self.partition_size);
      walk("offset_lag", self.offset_lag);
      walk("is_future_key", self.is_future_key);
      walk("cleanable_bytes", self.cleanable_bytes, since(2).tag(kCleanableTag).ignorable());
      walk("compacted_at_ms", self.compacted_at_ms, since(2).tag(kCompactedAtTag).ignorable());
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

  /// Taffrail's own: what is wrong with a replica and what is done about it, in words. Covers all
  /// topics, whichever were asked for.
  struct Trouble {
    std::string topic = {};
    int32_t partition_index = 0;
    std::string what = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic", self.topic);
      walk("partition_index", self.partition_index);
      walk("what", self.what);
    }
    bool operator==(const Trouble&) const = default;
  };

  /// Taffrail's own: a finding about the broker's security, for `cluster health`.
  using Notice = HealthNotice;

  /// Taffrail's own: how far a replica has come.
  struct Replica {
    std::string topic = {};
    int32_t partition_index = 0;
    int64_t high_watermark = 0;
    int64_t commit_index = 0;
    int64_t durable_index = 0;  ///< On a follower it may be below commit_index.
    BrokerId leader_id = kNoBroker;
    bool is_current_leader = false;      ///< It leads, and has committed an entry of its own term.
    bool is_loading = false;             ///< It leads, but does not coordinate yet.
    std::string coordinator_error = {};  ///< Why it cannot coordinate; empty if it can.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic", self.topic);
      walk("partition_index", self.partition_index);
      walk("high_watermark", self.high_watermark);
      walk("commit_index", self.commit_index);
      walk("durable_index", self.durable_index);
      walk("leader_id", self.leader_id);
      walk("is_current_leader", self.is_current_leader);
      walk("is_loading", self.is_loading);
      walk("coordinator_error", self.coordinator_error);
    }
    bool operator==(const Replica&) const = default;
  };

  struct Directory {
    ErrorCode error_code = ErrorCode::kNone;
    std::string log_dir = {};
    std::vector<Topic> topics = {};
    int64_t total_bytes = -1;  ///< Size of the disk; -1: unknown.
    int64_t usable_bytes = -1;
    bool is_cordoned = false;
    std::vector<Trouble> troubles = {};
    bool is_full = false;        ///< Taffrail's own: it takes no more records until there is space.
    int64_t reserved_bytes = 0;  ///< Taffrail's own: the part that is neither used nor usable.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("error_code", self.error_code);
      walk("log_dir", self.log_dir);
      walk("topics", self.topics);
      walk("total_bytes", self.total_bytes, since(4).ignorable());
      walk("usable_bytes", self.usable_bytes, since(4).ignorable());
      walk("is_cordoned", self.is_cordoned, since(5).ignorable());
      walk("troubles", self.troubles, since(2).tag(kTroublesTag).ignorable());
      walk("is_full", self.is_full, since(2).tag(kFullTag).ignorable());
      walk("reserved_bytes", self.reserved_bytes, since(2).tag(kReservedTag).ignorable());
    }
    bool operator==(const Directory&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::vector<Directory> results = {};
  std::vector<Replica> replicas = {};
  std::vector<Notice> notices = {};
  bool has_share_groups = false;  ///< Taffrail's own: the broker coordinates a share group.
  Slice trash = {};               ///< Taffrail's own: a TrashReply.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code, since(3).ignorable());
    walk("results", self.results);
    walk("replicas", self.replicas, since(2).tag(kReplicasTag).ignorable());
    walk("notices", self.notices, since(2).tag(kNoticesTag).ignorable());
    walk("has_share_groups", self.has_share_groups, since(2).tag(kShareGroupsTag).ignorable());
    walk("trash", self.trash, since(2).tag(DescribeLogDirsRequest::kTrashTag).ignorable());
  }
  bool operator==(const DescribeLogDirsResponse&) const = default;
};

}  // namespace taffrail::protocol
