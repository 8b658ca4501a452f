// The values of share groups in __consumer_offsets (KIP-932): types 10 to 15, in Kafka's own
// formats. The prefixes of keys and values are those of coordinator_records.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"
#include "protocol/records/group_record_keys.h"

namespace taffrail::protocol {

/// Type 10.
struct ShareGroupMemberMetadataValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "ShareGroupMemberMetadataValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  std::optional<std::string> rack_id = {};
  std::string client_id = {};
  std::string client_host = {};
  std::vector<std::string> subscribed_topic_names = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("rack_id", self.rack_id);
    walk("client_id", self.client_id);
    walk("client_host", self.client_host);
    walk("subscribed_topic_names", self.subscribed_topic_names);
  }
  bool operator==(const ShareGroupMemberMetadataValue&) const = default;
};

/// Type 11.
struct ShareGroupMetadataValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "ShareGroupMetadataValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  int32_t epoch = 0;
  int64_t metadata_hash = 0;  ///< Hash of the topics that the group reads.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("epoch", self.epoch);
    walk("metadata_hash", self.metadata_hash);
  }
  bool operator==(const ShareGroupMetadataValue&) const = default;
};

/// Type 12.
struct ShareGroupTargetAssignmentMetadataValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "ShareGroupTargetAssignmentMetadataValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  int32_t assignment_epoch = 0;
  int64_t assignment_timestamp = 0;  ///< 0: unknown.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("assignment_epoch", self.assignment_epoch);
    walk("assignment_timestamp", self.assignment_timestamp, since(0).tag(0).ignorable());
  }
  bool operator==(const ShareGroupTargetAssignmentMetadataValue&) const = default;
};

/// Type 13.
struct ShareGroupTargetAssignmentMemberValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "ShareGroupTargetAssignmentMemberValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  std::vector<AssignedTopic> topic_partitions = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("topic_partitions", self.topic_partitions); }
  bool operator==(const ShareGroupTargetAssignmentMemberValue&) const = default;
};

/// Type 14.
struct ShareGroupCurrentMemberAssignmentValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "ShareGroupCurrentMemberAssignmentValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  int32_t member_epoch = 0;
  int32_t previous_member_epoch = 0;
  int8_t state = 0;  ///< 0: stable. A member of a share group revokes nothing.
  std::vector<AssignedTopic> assigned_partitions = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("member_epoch", self.member_epoch);
    walk("previous_member_epoch", self.previous_member_epoch);
    walk("state", self.state);
    walk("assigned_partitions", self.assigned_partitions);
  }
  bool operator==(const ShareGroupCurrentMemberAssignmentValue&) const = default;
};

/// Type 15: the group's queues, and the orders that their partitions have not confirmed yet.
struct ShareGroupStatePartitionMetadataValue {
  static constexpr Api kApi{.key = ApiKey::kNone,
                            .name = "ShareGroupStatePartitionMetadataValue",
                            .versions = {0, 0},
                            .flexible_from = 0};

  static constexpr int16_t kOpeningsTag = 10'000;
  static constexpr int16_t kFirstPartitionCountTag = 10'001;
  static constexpr int16_t kPartitionsToDropTag = 10'000;
  static constexpr int16_t kDropSerialTag = 10'001;
  static constexpr int16_t kLastSerialTag = 10'000;
  static constexpr int16_t kAwaitedTopicsTag = 10'001;
  static constexpr int16_t kAdoptsTag = 10'000;

  /// Where a queue starts. A decoded value may be any number.
  enum class Start : int8_t {
    kByPolicy = 0,  ///< As the group's share.auto.offset.reset says.
    kEarliest = 1,  ///< At the start of the log.
    kAtOffset = 2,
    kPurge = 3,  ///< At the offset, unless it is further already; from format level 5 on.
  };

  /// Taffrail's own: the order to open or reset the queue of one partition.
  struct Opening {
    int32_t partition = 0;
    /// It is new for each order, so that a repeated order changes nothing.
    int64_t serial = 0;
    Start start = Start::kByPolicy;
    Offset offset = kNoOffset;  ///< With kAtOffset and kPurge.
    bool adopts = false;        ///< From format level 5 on.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition", self.partition);
      walk("serial", self.serial);
      walk("start", self.start);
      walk("offset", self.offset);
      walk("adopts", self.adopts, since(0).tag(kAdoptsTag));
    }
    bool operator==(const Opening&) const = default;
  };

  struct Topic {
    TopicId topic_id = {};
    std::string topic_name = {};
    std::vector<int32_t> partitions = {};
    /// Taffrail's own, in initializing_topics: one for each of the partitions.
    std::vector<Opening> openings = {};
    /// Taffrail's own: how many partitions the topic had when the group first came to it.
    int32_t first_partition_count = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_id", self.topic_id);
      walk("topic_name", self.topic_name);
      walk("partitions", self.partitions);
      walk("openings", self.openings, since(0).tag(kOpeningsTag));
      walk("first_partition_count", self.first_partition_count,
           since(0).tag(kFirstPartitionCountTag));
    }
    bool operator==(const Topic&) const = default;
  };

  struct DeletingTopic {
    TopicId topic_id = {};
    std::string topic_name = {};
    /// Taffrail's own: the partitions whose queues are still to be dropped.
    std::vector<int32_t> partitions = {};
    int64_t serial = 0;  ///< Taffrail's own: the serial of the orders to drop them.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_id", self.topic_id);
      walk("topic_name", self.topic_name);
      walk("partitions", self.partitions, since(0).tag(kPartitionsToDropTag));
      walk("serial", self.serial, since(0).tag(kDropSerialTag));
    }
    bool operator==(const DeletingTopic&) const = default;
  };

  std::vector<Topic> initializing_topics = {};
  std::vector<Topic> initialized_topics = {};
  std::vector<DeletingTopic> deleting_topics = {};
  int64_t last_serial = 0;  ///< Taffrail's own: the highest serial that an order has had.
  /// Taffrail's own, from format level 5 on: missing topics that are to be read from their start.
  std::vector<std::string> awaited_topics = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("initializing_topics", self.initializing_topics);
    walk("initialized_topics", self.initialized_topics);
    walk("deleting_topics", self.deleting_topics);
    walk("last_serial", self.last_serial, since(0).tag(kLastSerialTag));
    walk("awaited_topics", self.awaited_topics, since(0).tag(kAwaitedTopicsTag));
  }
  bool operator==(const ShareGroupStatePartitionMetadataValue&) const = default;
};

}  // namespace taffrail::protocol
