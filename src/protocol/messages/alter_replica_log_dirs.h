// AlterReplicaLogDirs: replicas move to another data directory of the same broker (KIP-113).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

struct AlterReplicaLogDirsResponse;

struct AlterReplicaLogDirsRequest {
  static constexpr Api kApi{.key = ApiKey::kAlterReplicaLogDirs,
                            .name = "AlterReplicaLogDirsRequest",
                            .versions = {1, 2},
                            .flexible_from = 2};
  using Response = AlterReplicaLogDirsResponse;

  using Topic = PartitionsByName;

  struct Dir {
    std::string path = {};
    std::vector<Topic> topics = {};  ///< What shall lie there.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("path", self.path);
      walk("topics", self.topics);
    }
    bool operator==(const Dir&) const = default;
  };

  std::vector<Dir> dirs = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("dirs", self.dirs); }
  bool operator==(const AlterReplicaLogDirsRequest&) const = default;
};

struct AlterReplicaLogDirsResponse {
  static constexpr Api kApi =
      AlterReplicaLogDirsRequest::kApi.response("AlterReplicaLogDirsResponse");

  using Partition = PartitionError;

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

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  std::vector<Topic> results = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("results", self.results);
  }
  bool operator==(const AlterReplicaLogDirsResponse&) const = default;
};

}  // namespace taffrail::protocol
