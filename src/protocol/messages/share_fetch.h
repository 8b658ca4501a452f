// ShareFetch: a member of a share group acknowledges records, and acquires further ones
// (KIP-932). Kafka protocol guide, "ShareFetch".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"
#include "protocol/messages/share_session.h"

namespace taffrail::protocol {

/// A decoded value may be any number (KIP-1206).
enum class ShareAcquireMode : int8_t {
  kBatchOptimized = 0,  ///< The broker may exceed max_records to reach the end of a batch.
  kRecordLimit = 1,     ///< The broker acquires at most max_records.
};

struct ShareFetchResponse;

/// v2 has acquire modes and renewals.
struct ShareFetchRequest {
  static constexpr Api kApi{.key = ApiKey::kShareFetch,
                            .name = "ShareFetchRequest",
                            .versions = {1, 2},
                            .flexible_from = 0};
  using Response = ShareFetchResponse;

  std::optional<std::string> group_id = {};
  std::optional<std::string> member_id = {};
  int32_t share_session_epoch = 0;
  int32_t max_wait_ms = 0;  ///< How long to wait for min_bytes.
  int32_t min_bytes = 0;
  int32_t max_bytes = INT32_MAX;
  int32_t max_records = 0;
  /// The preferred number of records in a range of acquired records.
  int32_t batch_size = 0;
  ShareAcquireMode share_acquire_mode = ShareAcquireMode::kBatchOptimized;
  bool is_renew_ack = false;  ///< Whether some acknowledgement is a renewal.
  /// Partitions to add to the session, or to acknowledge in.
  std::vector<ShareTopic> topics = {};
  /// Partitions to take out of the session.
  std::vector<AssignedTopic> forgotten_topics_data = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_id", self.group_id);
    walk("member_id", self.member_id);
    walk("share_session_epoch", self.share_session_epoch);
    walk("max_wait_ms", self.max_wait_ms);
    walk("min_bytes", self.min_bytes);
    walk("max_bytes", self.max_bytes);
    walk("max_records", self.max_records);
    walk("batch_size", self.batch_size);
    walk("share_acquire_mode", self.share_acquire_mode, since(2).ignorable());
    walk("is_renew_ack", self.is_renew_ack, since(2));
    walk("topics", self.topics);
    walk("forgotten_topics_data", self.forgotten_topics_data);
  }
  bool operator==(const ShareFetchRequest&) const = default;
};

struct ShareFetchResponse {
  static constexpr Api kApi = ShareFetchRequest::kApi.response("ShareFetchResponse");

  struct AcquiredRecords {
    Offset first_offset = Offset(0);
    Offset last_offset = Offset(0);  ///< It is included.
    int16_t delivery_count = 0;      ///< 1 at the first delivery.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("first_offset", self.first_offset);
      walk("last_offset", self.last_offset);
      walk("delivery_count", self.delivery_count);
    }
    bool operator==(const AcquiredRecords&) const = default;
  };

  struct Partition {
    int32_t partition_index = 0;
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    ErrorCode acknowledge_error_code = ErrorCode::kNone;
    std::optional<std::string> acknowledge_error_message = {};
    ShareLeader current_leader = {};
    /// Whole batches, which may also hold records that were not acquired. Never null.
    Records records = Slice();
    std::vector<AcquiredRecords> acquired_records = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition_index", self.partition_index);
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
      walk("acknowledge_error_code", self.acknowledge_error_code);
      walk("acknowledge_error_message", self.acknowledge_error_message);
      walk("current_leader", self.current_leader);
      walk("records", self.records, always().null_since(Api::kNever));
      walk("acquired_records", self.acquired_records);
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
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
    walk("acquisition_lock_timeout_ms", self.acquisition_lock_timeout_ms);
    walk("responses", self.responses);
    walk("node_endpoints", self.node_endpoints);
  }
  bool operator==(const ShareFetchResponse&) const = default;
};

}  // namespace taffrail::protocol
