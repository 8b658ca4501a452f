// An entry of group 0 that shard 0 has applied, as the shards of the node need it.
#pragma once

#include <optional>
#include <vector>

#include "controller/image/cluster_image.h"

namespace taffrail {

/// All shards read the same object, so it does not change once it is posted.
struct AppliedEntry {
  LogIndex index;
  std::vector<MetadataRecord> records;
  /// The topics whose replicas the entry may affect. Nothing stands for all topics.
  std::optional<std::vector<TopicId>> topics = {};
  /// Those topics in shard 0's image after the entry, for the other shards to share.
  TopicTable results = {};
};

/// Fills in everything but `results`. `entry` is a command that has been applied.
AppliedEntry describe_applied(const Entry& entry);

}  // namespace taffrail
