// Structs that several messages and records share. Each has all its fields in every version that
// has the struct.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

/// Partitions of one topic, as assignments name them on the wire and in __consumer_offsets
/// (KIP-848).
struct AssignedTopic {
  TopicId topic_id = {};
  std::vector<int32_t> partitions = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("topic_id", self.topic_id);
    walk("partitions", self.partitions);
  }
  bool operator==(const AssignedTopic&) const = default;
};

/// A topic with some of its partitions. Kafka names these two fields in three ways, and printed
/// messages and decoding errors show the names.
struct PartitionsOfTopic {
  std::string topic = {};
  std::vector<int32_t> partitions = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("partitions", self.partitions);
  }
  bool operator==(const PartitionsOfTopic&) const = default;
};

struct PartitionsByName {
  std::string name = {};
  std::vector<int32_t> partitions = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("name", self.name);
    walk("partitions", self.partitions);
  }
  bool operator==(const PartitionsByName&) const = default;
};

struct PartitionIndexesByName {
  std::string name = {};
  std::vector<int32_t> partition_indexes = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("name", self.name);
    walk("partition_indexes", self.partition_indexes);
  }
  bool operator==(const PartitionIndexesByName&) const = default;
};

struct PartitionError {
  int32_t partition_index = 0;
  ErrorCode error_code = ErrorCode::kNone;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("partition_index", self.partition_index);
    walk("error_code", self.error_code);
  }
  bool operator==(const PartitionError&) const = default;
};

struct PartitionErrorWithMessage {
  int32_t partition_index = 0;
  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("partition_index", self.partition_index);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
  }
  bool operator==(const PartitionErrorWithMessage&) const = default;
};

/// The leader to which a response redirects the client.
struct CurrentLeader {
  BrokerId leader_id = kNoBroker;
  int32_t leader_epoch = -1;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("leader_id", self.leader_id);
    walk("leader_epoch", self.leader_epoch);
  }
  bool operator==(const CurrentLeader&) const = default;
};

/// The address of a leader that the response names.
struct NodeEndpoint {
  BrokerId node_id = kNoBroker;
  std::string host = {};
  int32_t port = 0;
  std::optional<std::string> rack = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("node_id", self.node_id);
    walk("host", self.host);
    walk("port", self.port);
    walk("rack", self.rack);
  }
  bool operator==(const NodeEndpoint&) const = default;
};

struct VoterListener {
  std::string name = {};
  std::string host = {};
  uint16_t port = 0;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("name", self.name);
    walk("host", self.host);
    walk("port", self.port);
  }
  bool operator==(const VoterListener&) const = default;
};

struct HeartbeatAssignment {
  std::vector<AssignedTopic> topic_partitions = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("topic_partitions", self.topic_partitions); }
  bool operator==(const HeartbeatAssignment&) const = default;
};

struct QuotaEntityPart {
  std::string entity_type = {};
  std::optional<std::string> entity_name = {};  ///< Null: the default entity.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("entity_type", self.entity_type);
    walk("entity_name", self.entity_name);
  }
  bool operator==(const QuotaEntityPart&) const = default;
};

struct TokenPrincipal {
  std::string principal_type = {};
  std::string principal_name = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("principal_type", self.principal_type);
    walk("principal_name", self.principal_name);
  }
  bool operator==(const TokenPrincipal&) const = default;
};

struct HealthNotice {
  std::string what = {};  ///< The name of the finding.
  std::string why = {};
  bool is_problem = false;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("what", self.what);
    walk("why", self.why);
    walk("is_problem", self.is_problem);
  }
  bool operator==(const HealthNotice&) const = default;
};

}  // namespace taffrail::protocol
