// Finds a shard's group by its key. Every message, sync and timer does that, and in a tree of
// thousands of groups most levels miss the processor's cache.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "base/check.h"
#include "base/ids.h"

namespace taffrail {

struct RaftGroupState;

/// Takes a pointer's space for each partition of a topic, up to the last one that is here.
class RaftGroupIndex {
 public:
  /// Null if the group is absent. The key may be any that a peer has sent.
  RaftGroupState* find(const PartitionKey& key) const {
    const auto topic = topics_.find(key.topic);
    const auto at = static_cast<size_t>(key.partition);
    return topic != topics_.end() && at < topic->second.size() ? topic->second[at] : nullptr;
  }

  /// A null `group` removes the key.
  void set(const PartitionKey& key, RaftGroupState* group) {
    CHECK(key.partition >= 0, "partitions are numbered from 0");
    std::vector<RaftGroupState*>& groups = topics_[key.topic];
    const auto at = static_cast<size_t>(key.partition);
    if (at >= groups.size()) groups.resize(at + 1);
    groups[at] = group;
    while (!groups.empty() && groups.back() == nullptr) groups.pop_back();
    if (groups.empty()) topics_.erase(key.topic);
  }

 private:
  std::map<TopicId, std::vector<RaftGroupState*>> topics_;
};

}  // namespace taffrail
