// TxnOffsetCommit: a group's offsets that count once the transaction is committed (KIP-98,
// KIP-447).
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

struct TxnOffsetCommitResponse;

/// v3 says which member commits; v6 names topics by id.
struct TxnOffsetCommitRequest {
  static constexpr Api kApi{.key = ApiKey::kTxnOffsetCommit,
                            .name = "TxnOffsetCommitRequest",
                            .versions = {0, 6},
                            .flexible_from = 3};
  using Response = TxnOffsetCommitResponse;

  struct Topic {
    struct Partition {
      int32_t partition_index = 0;
      Offset committed_offset = Offset(0);
      int32_t committed_leader_epoch = -1;
      std::optional<std::string> committed_metadata = std::string();
      UnknownTags unknown_tags = {};

      static void fields(auto& self, auto& walk) {
        walk("partition_index", self.partition_index);
        walk("committed_offset", self.committed_offset);
        walk("committed_leader_epoch", self.committed_leader_epoch, since(2).ignorable());
        walk("committed_metadata", self.committed_metadata);
      }
      bool operator==(const Partition&) const = default;
    };

    std::string name = {};
    TopicId topic_id = {};
    std::vector<Partition> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name, until(5).ignorable());
      walk("topic_id", self.topic_id, since(6).ignorable());
      walk("partitions", self.partitions);
    }
    bool operator==(const Topic&) const = default;
  };

  std::string transactional_id = {};
  std::string group_id = {};
  ProducerId producer_id{0};
  ProducerEpoch producer_epoch{0};
  int32_t generation_id = -1;  ///< The epoch, of a member of a consumer group.
  std::string member_id = {};
  std::optional<std::string> group_instance_id = {};
  std::vector<Topic> topics = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("transactional_id", self.transactional_id);
    walk("group_id", self.group_id);
    walk("producer_id", self.producer_id);
    walk("producer_epoch", self.producer_epoch);
    walk("generation_id_or_member_epoch", self.generation_id, since(3));
    walk("member_id", self.member_id, since(3));
    walk("group_instance_id", self.group_instance_id, since(3).null_since(3));
    walk("topics", self.topics);
  }
  bool operator==(const TxnOffsetCommitRequest&) const = default;
};

struct TxnOffsetCommitResponse {
  static constexpr Api kApi = TxnOffsetCommitRequest::kApi.response("TxnOffsetCommitResponse");

  struct Topic {
    using Partition = PartitionError;

    std::string name = {};
    TopicId topic_id = {};
    std::vector<Partition> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name, until(5).ignorable());
      walk("topic_id", self.topic_id, since(6).ignorable());
      walk("partitions", self.partitions);
    }
    bool operator==(const Topic&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  std::vector<Topic> topics = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("topics", self.topics);
  }
  bool operator==(const TxnOffsetCommitResponse&) const = default;
};

}  // namespace taffrail::protocol
