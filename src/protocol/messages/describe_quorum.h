// DescribeQuorum: the metadata replicas and their progress (KIP-595, KIP-836).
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

struct DescribeQuorumResponse;

struct DescribeQuorumRequest {
  static constexpr Api kApi{.key = ApiKey::kDescribeQuorum,
                            .name = "DescribeQuorumRequest",
                            .versions = {0, 2},
                            .flexible_from = 0};
  using Response = DescribeQuorumResponse;
  static constexpr int16_t kOwnReplicaTag = 10'010;

  struct Partition {
    int32_t partition_index = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) { walk("partition_index", self.partition_index); }
    bool operator==(const Partition&) const = default;
  };

  struct Topic {
    std::string topic_name = {};
    std::vector<Partition> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_name", self.topic_name);
      walk("partitions", self.partitions);
    }
    bool operator==(const Topic&) const = default;
  };

  std::vector<Topic> topics = {};  ///< "__cluster_metadata", and of it partition 0.
  /// Taffrail's own: `topics` names one partition of any topic, and the broker reports the state of
  /// its own replica in DescribeQuorumResponse::own_replica.
  bool own_replica = false;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("topics", self.topics);
    walk("own_replica", self.own_replica, since(2).tag(kOwnReplicaTag).ignorable());
  }
  bool operator==(const DescribeQuorumRequest&) const = default;
};

struct DescribeQuorumResponse {
  static constexpr int16_t kOwnReplicaTag = 10'010;
  static constexpr Api kApi = DescribeQuorumRequest::kApi.response("DescribeQuorumResponse");

  struct Replica {
    BrokerId replica_id = kNoBroker;
    Uuid replica_directory_id = {};
    int64_t log_end_offset = 0;
    int64_t last_fetch_timestamp = -1;      ///< -1: unknown.
    int64_t last_caught_up_timestamp = -1;  ///< -1: unknown.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("replica_id", self.replica_id);
      walk("replica_directory_id", self.replica_directory_id, since(2));
      walk("log_end_offset", self.log_end_offset);
      walk("last_fetch_timestamp", self.last_fetch_timestamp, since(1).ignorable());
      walk("last_caught_up_timestamp", self.last_caught_up_timestamp, since(1).ignorable());
    }
    bool operator==(const Replica&) const = default;
  };

  struct Partition {
    int32_t partition_index = 0;
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    BrokerId leader_id = kNoBroker;
    int32_t leader_epoch = 0;
    int64_t high_watermark = 0;
    std::vector<Replica> current_voters = {};
    std::vector<Replica> observers = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition_index", self.partition_index);
      walk("error_code", self.error_code);
      walk("error_message", self.error_message, since(2).ignorable());
      walk("leader_id", self.leader_id);
      walk("leader_epoch", self.leader_epoch);
      walk("high_watermark", self.high_watermark);
      walk("current_voters", self.current_voters);
      walk("observers", self.observers);
    }
    bool operator==(const Partition&) const = default;
  };

  struct Topic {
    std::string topic_name = {};
    std::vector<Partition> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic_name", self.topic_name);
      walk("partitions", self.partitions);
    }
    bool operator==(const Topic&) const = default;
  };

  using Listener = VoterListener;

  struct Node {
    BrokerId node_id = kNoBroker;
    std::vector<Listener> listeners = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("node_id", self.node_id);
      walk("listeners", self.listeners);
    }
    bool operator==(const Node&) const = default;
  };

  /// Taffrail's own: a member of a Raft group.
  struct Member {
    BrokerId broker_id = kNoBroker;
    Uuid disk_id = {};
    bool is_voter = false;
    /// Only a leader knows these two; otherwise they are -1.
    int64_t match_index = -1;
    int64_t silent_ms = -1;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("broker_id", self.broker_id);
      walk("disk_id", self.disk_id);
      walk("is_voter", self.is_voter);
      walk("match_index", self.match_index);
      walk("silent_ms", self.silent_ms);
    }
    bool operator==(const Member&) const = default;
  };

  /// Taffrail's own: the Raft state of a replica on the responding broker.
  struct OwnReplica {
    BrokerId broker_id = kNoBroker;  ///< kNoBroker if the response has no such state.
    Uuid disk_id = {};
    std::string role = {};
    int64_t term = 0;
    BrokerId leader_id = kNoBroker;
    int64_t last_index = 0;
    int64_t durable_index = 0;
    int64_t commit_index = 0;
    int64_t high_watermark = 0;
    std::string trouble = {};  ///< Empty if the replica is healthy.
    std::vector<Member> members = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("broker_id", self.broker_id);
      walk("disk_id", self.disk_id);
      walk("role", self.role);
      walk("term", self.term);
      walk("leader_id", self.leader_id);
      walk("last_index", self.last_index);
      walk("durable_index", self.durable_index);
      walk("commit_index", self.commit_index);
      walk("high_watermark", self.high_watermark);
      walk("trouble", self.trouble);
      walk("members", self.members);
    }
    bool operator==(const OwnReplica&) const = default;
  };

  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  std::vector<Topic> topics = {};
  std::vector<Node> nodes = {};  ///< Where the replicas listen.
  OwnReplica own_replica = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("error_code", self.error_code);
    walk("error_message", self.error_message, since(2).ignorable());
    walk("topics", self.topics);
    walk("nodes", self.nodes, since(2));
    walk("own_replica", self.own_replica, since(2).tag(kOwnReplicaTag).ignorable());
  }
  bool operator==(const DescribeQuorumResponse&) const = default;
};

}  // namespace taffrail::protocol
