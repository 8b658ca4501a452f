// A group's committed offsets, with their metadata, over a connection of their own.
#pragma once

#include <map>
#include <set>
#include <string>

#include "client/coordinator_link.h"
#include "gateway/route.h"

namespace taffrail::client {
struct GroupPlace;
}

namespace taffrail::gateway {

struct Committed {
  Offset offset;  ///< The next to read.
  std::string metadata = {};
  TopicId topic = {};  ///< The topic that `offset` is in. If zero, any topic of that name.
  bool operator==(const Committed&) const = default;
};
using CommittedMap = std::map<client::TopicPartition, Committed>;

/// Both calls wait for a coordinator that moves or is away, until their deadline.
class CommittedOffsets {
 public:
  /// `cluster` outlives it.
  CommittedOffsets(client::Cluster& cluster, const std::string& group)
      : cluster_(cluster), group_(group), link_(cluster, group) {}

  /// Partitions without a commit are left out. Errors: as refusal_of().
  Outcome<CommittedMap> fetch(Task& task, const std::set<client::TopicPartition>& partitions,
                              Instant deadline);
  /// After an error, some offsets may have been stored. Errors: 40903 if the group does not accept
  /// a commit from `place`; 40401 if a topic has been deleted; as refusal_of().
  Outcome<> store(Task& task, const client::GroupPlace& place, const CommittedMap& offsets,
                  Instant deadline);
  void close(Task& task) { link_.close(task); }

 private:
  /// Either all of `offsets` have a topic id, or none has.
  Outcome<> store_alike(Task& task, const client::GroupPlace& place, const CommittedMap& offsets,
                        Instant deadline);

  client::Cluster& cluster_;
  std::string group_;
  client::CoordinatorLink link_;
};

}  // namespace taffrail::gateway
