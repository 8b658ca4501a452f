// The queues of one share group as its coordinator knows them: record type 15. A queue is the
// group's state in one partition, and lives in that partition's log.
//
//              open()              confirm()           drop()              confirm()
//     nothing --------> opening ------------> open ------------> dropping ----------> nothing
//
// A queue that is opening or dropping has an order, which is repeated until its partition confirms
// it. open() and drop() replace any earlier order, and give the new one a new serial.
//
// Missing knowledge never makes a queue skip records. Only an operator resets a queue: any other
// opening adopts the one that its partition has, because the coordinator may have lost its group.
// And a partition that is younger than the group's interest in its topic is read from its start.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "group/topics.h"
#include "protocol/records/share_group_records.h"

namespace taffrail::group {

using QueueStart = protocol::ShareGroupStatePartitionMetadataValue::Start;

/// An order to one partition: to drop the group's queue, or to open, reset or purge it.
struct QueueOrder {
  int64_t serial = 0;
  bool drops = false;
  QueueStart start = QueueStart::kByPolicy;
  Offset offset = kNoOffset;  ///< With kAtOffset and kPurge.
  bool adopts = false;        ///< A queue that the partition has stays as it is.
  bool operator==(const QueueOrder&) const = default;
};

class ShareQueues {
 public:
  using Value = protocol::ShareGroupStatePartitionMetadataValue;
  /// All awaited names stand in one record.
  static constexpr size_t kAwaitedMax = 1000;

  struct OfTopic {
    std::string name;
    /// How many partitions the topic had when the group first came to it; 0 if it was awaited.
    int32_t first_partition_count = 0;
    /// The period of following in which the queues were last copied or used, and the round that
    /// copied them. The round is 0 once the group has used them here.
    int64_t mirror_since = 0;
    int64_t mirror_round = 0;
    /// An open queue has no order.
    std::map<int32_t, std::optional<QueueOrder>> partitions;
    /// Whether the partition has a queue that is opening or open.
    bool keeps(int32_t partition) const;
    bool keeps_any() const;
  };

  explicit ShareQueues(const std::optional<Value>& value = {});
  /// Nothing if no queue or awaited topic is left. Below format level 5, no opening adopts and no
  /// topic is awaited.
  std::optional<Value> value(bool has_operations_format) const;

  /// Begins a decision, whose orders share a serial. The serial exceeds the coordinator's `applied`
  /// index, so it differs from every serial that a deleted group of the same name has sent.
  /// Each leader skips another random number of serials, because a log that has lost its end uses
  /// indexes again.
  void take_serial(LogIndex applied, int64_t skip);
  void open(const Topic& topic, int32_t partition, QueueStart start, Offset offset = kNoOffset);
  /// As open(), unless the partition has a queue. Only one that is being dropped begins anew.
  /// A partition that was added after the group came to the topic starts at its first record.
  void complete(const Topic& topic, int32_t partition, QueueStart start, Offset offset = kNoOffset);
  /// Completes all partitions, as the group's share.auto.offset.reset says.
  void open_missing(const Topic& topic);
  /// Drops all queues of the topic, which must be in topics().
  void drop(const TopicId& topic);
  /// The topic must be in topics().
  void set_mirror_mark(const TopicId& topic, int64_t since, int64_t round);
  /// Forgets a deleted topic, which must be in topics(), and awaits its successor.
  void forget(const TopicId& topic);
  /// Notes that the topics of these names are missing. At kAwaitedMax they displace other names.
  void await(const std::set<std::string>& names);
  void await_nothing() { awaited_.clear(); }
  /// The partition has committed the order with that serial. Returns false, and changes nothing, if
  /// that is not its present order.
  bool confirm(const PartitionKey& key, int64_t serial);

  const std::map<TopicId, OfTopic>& topics() const { return topics_; }
  const std::set<std::string>& awaited() const { return awaited_; }
  /// Whether the group has yet to come to `topic`, which was missing or replaces one that it reads.
  bool awaits(const Topic& topic) const;
  bool lacks_queues(const Topic& topic) const;
  /// Whether the partition has a queue, or is to get one because it was added to its topic. This
  /// holds even before the coordinator has learned of the partition.
  bool reads(const PartitionKey& key) const;
  /// The partitions of the topic whose queues are open, in order.
  std::vector<int32_t> open_partitions(const TopicId& topic) const;
  std::map<PartitionKey, QueueOrder> orders() const;

 private:
  OfTopic& come_to(const Topic& topic);
  bool keeps_topic_named(const std::string& name) const;

  std::map<TopicId, OfTopic> topics_;  ///< Each has at least one partition.
  std::set<std::string> awaited_;
  int64_t last_serial_ = 0;
};

}  // namespace taffrail::group
