// The queues of one share group as its coordinator knows them: record type 15. A queue is the
// group's state in one partition, and lives in that partition's log.
//
//              open()              confirm()           drop()              confirm()
//     nothing --------> opening ------------> open ------------> dropping ----------> nothing
//
// A queue that is opening or dropping has an order, which is repeated until its partition confirms
// it. open() and drop() replace any earlier order, and give the new one a new serial.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "group/topics.h"
#include "protocol/records/share_group_records.h"

namespace taffrail::group {

using QueueStart = protocol::ShareGroupStatePartitionMetadataValue::Start;

/// An order to one partition: to drop the group's queue, or to open or reset it.
struct QueueOrder {
  int64_t serial = 0;
  bool drops = false;
  QueueStart start = QueueStart::kByPolicy;
  Offset offset = kNoOffset;  ///< With kAtOffset.
  bool operator==(const QueueOrder&) const = default;
};

class ShareQueues {
 public:
  using Value = protocol::ShareGroupStatePartitionMetadataValue;
  struct OfTopic {
    std::string name;
    /// How many partitions the topic had when the group first came to it.
    int32_t first_partition_count = 0;
    /// An open queue has no order.
    std::map<int32_t, std::optional<QueueOrder>> partitions;
    /// Whether the partition has a queue that is opening or open.
    bool keeps(int32_t partition) const;
    bool keeps_any() const;
  };

  explicit ShareQueues(const std::optional<Value>& value = {});
  /// Nothing if no queue is left.
  std::optional<Value> value() const;

  /// Begins a decision, whose orders share a serial. The serial exceeds the coordinator's `applied`
  /// index, so it differs from every serial that a deleted group of the same name has sent.
  /// Each leader skips another random number of serials, because a log that has lost its end uses
  /// indexes again.
  void take_serial(LogIndex applied, int64_t skip);
  void open(const Topic& topic, int32_t partition, QueueStart start, Offset offset = kNoOffset);
  /// Opens the queues that the topic lacks. Those of partitions that were added after the group
  /// came to the topic start at their first record.
  void open_missing(const Topic& topic);
  /// Drops all queues of the topic, which must be in topics().
  void drop(const TopicId& topic);
  /// Forgets a deleted topic, whose queues went with its logs. Returns whether it was known.
  bool forget(const TopicId& topic) { return topics_.erase(topic) > 0; }
  /// The partition has committed the order with that serial. Returns false, and changes nothing, if
  /// that is not its present order.
  bool confirm(const PartitionKey& key, int64_t serial);

  const std::map<TopicId, OfTopic>& topics() const { return topics_; }
  bool lacks_queues(const Topic& topic) const;
  /// Whether the partition has a queue, or is to get one because it was added to its topic. This
  /// holds even before the coordinator has learned of the partition.
  bool reads(const PartitionKey& key) const;
  /// The partitions of the topic whose queues are open, in order.
  std::vector<int32_t> open_partitions(const TopicId& topic) const;
  std::map<PartitionKey, QueueOrder> orders() const;

 private:
  OfTopic& come_to(const Topic& topic);

  std::map<TopicId, OfTopic> topics_;  ///< Each has at least one partition.
  int64_t last_serial_ = 0;
};

}  // namespace taffrail::group
