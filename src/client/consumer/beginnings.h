// Where a group that resets to the end begins in the partitions without a committed offset.
//
// It begins at the end only once, and only in a partition that is older than the subscription. A
// commit cannot ensure the first, because a rebalance may refuse it: the next owner would look for
// the end again, and skip the records in between. So a member reports where it began whenever it
// joins, until it sees a commit, and the leader passes the lowest offset on to the next owner. Both
// use the consumer protocol's user data, which the range assignors of other clients ignore.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/consumer/consumer.h"
#include "client/consumer/topic_watch.h"

namespace taffrail::client {

/// Offsets are kept by the id of their topic, as `cluster` knows it at the time of the call.
class Beginnings {
 public:
  /// `cluster` outlives it.
  explicit Beginnings(Cluster& cluster) : cluster_(cluster) {}

  /// The first call that succeeds decides which partitions are older than the subscription. A
  /// topic that only a later call names is new. Errors: as Cluster::refresh().
  Result<> subscribe(Task& task, const std::vector<std::string>& topics, Instant deadline);
  /// Notes where reading has begun, which is kNoOffset if it has not.
  void remember(const TopicPartition& at, Offset began);
  /// The partitions that the member reports.
  std::vector<TopicPartition> remembered() const;
  /// For a partition that has a committed offset.
  void forget(const TopicPartition& at);
  StartAt start_of(const TopicPartition& at) const;

  /// The user data for `partitions`, which is empty if none of them has a beginning.
  std::string encode(const std::vector<TopicPartition>& partitions) const;
  /// Keeps the lower offset of each partition. The user data of other clients is ignored.
  void merge(ByteView user_data);

 private:
  using Offsets = std::map<TopicId, std::map<int32_t, Offset>>;

  TopicId id_of(const std::string& topic) const;
  std::optional<Offset> find(const TopicPartition& at) const;

  Cluster& cluster_;
  std::vector<std::string> topics_;
  std::optional<TopicWatch> at_first_;
  Offsets offsets_;
};

}  // namespace taffrail::client
