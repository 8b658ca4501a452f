// The records that leaders had acknowledged from memory when a request arrived (I-D12).
#pragma once

#include <map>

#include "api/common.h"
#include "api/routing/pace.h"

namespace taffrail::handlers {

/// A busy partition with write.caching always has newer records. A request that waited for them
/// would take a sync for each of its partitions.
class CachedRecords {
 public:
  /// Records the end of each requested log. Call before the request waits for a partition.
  CachedRecords(BrokerContext& broker, const auto& topics, Pace& pace) {
    for (const auto& topic : topics) {
      pace.step();
      const TopicRecord* record =
          broker.controller().image().find_topic(std::string_view(topic.name));
      if (record == nullptr || !is_config_true(record->configs, kWriteCachingConfig)) continue;
      for (const auto& asked : topic.partitions) {
        pace.step();
        if (const auto replica = find_replica(broker, topic.name, asked.partition_index))
          ends_[(*replica)->key()] = (*replica)->log().last_index();
      }
    }
  }

  /// Whether the replica has applied its log up to the recorded end. False if none was recorded.
  bool are_applied(const Partition& replica) const {
    const auto end = ends_.find(replica.key());
    return end != ends_.end() && end->second <= replica.applied().index;
  }

 private:
  std::map<PartitionKey, LogIndex> ends_;
};

}  // namespace taffrail::handlers
