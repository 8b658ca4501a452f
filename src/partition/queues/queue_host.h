// What the queues of a shard's partitions need from their node: the configs of share groups, a way
// to coordinators and dead-letter topics, and limits that they share.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/units.h"
#include "queue/config.h"
#include "queue/orders.h"
#include "runtime/scheduler.h"
#include "runtime/sync.h"

namespace taffrail {

struct DeadLetters {
  std::string group;
  std::string topic;    ///< The dead-letter topic.
  PartitionKey source;  ///< As in Kafka, its number modulo the topic's partitions is the target.
  /// One batch without a producer. Nothing else refers to its bytes, so they may go to
  /// Partition::begin_append().
  Slice batch;
};

/// The node sets the limits, and the partitions count.
struct QueueBudget {
  /// While the unfinished records of all replicas take this much, each queue may have only
  /// queue::kOwnRanges. It is passed by the locks that then end, and by what other leaders decide
  /// for these replicas.
  ByteCount table_bytes_max = 64_MiB;
  /// The batches that queues keep for their next fetches. Beyond it, each fetch reads for itself.
  ByteCount kept_bytes_max = 16_MiB;
  /// The buffers of the indexes of parked records. Beyond it, each buffers only 4 KiB.
  ByteCount index_bytes_max = 4_MiB;
  /// The queues that may write dead letters at once, with one batch each.
  size_t letter_writers_max = 16;
  /// A leader opens no further queue in a partition that has this many.
  size_t partition_queues_max = queue::kQueuesMax;

  ByteCount table_bytes = 0;
  ByteCount kept_bytes = 0;
  ByteCount index_bytes = 0;
  size_t letter_writers = 0;
};

/// One for each shard. It outlives Partition::stop() of the partitions that it is set on.
class QueueHost {
 public:
  virtual ~QueueHost() = default;

  /// The group's configs by the shard's present metadata, or the defaults. A leader asks once for
  /// each queue, and again after Queues::on_config_change(), but not for a request.
  virtual queue::Config config_of(std::string_view group) = 0;

  /// The max.message.bytes of a dead-letter topic. Errors: any reason why the topic takes no dead
  /// letters now, for example that it does not exist. Health shows the message.
  virtual Result<ByteCount> dead_letter_bytes_max(std::string_view topic) = 0;
  /// Appends the batch, and succeeds only once it is committed (I-Q5). An acknowledgement from
  /// memory under write.caching is not enough. It may retry, but must return within some seconds,
  /// and when the task is cancelled. After an error, whose message health shows, the partition
  /// makes a new batch under the configs of that time, and calls again, for as long as it leads. A
  /// batch that was committed despite an error is doubled.
  virtual Result<> write_dead_letters(Task& task, DeadLetters letters) = 0;

  /// Asks all coordinators whether a share group reads `partition` although its queue::group_hash()
  /// is not among `groups`. It succeeds only if all deny that, and returns within some seconds.
  virtual Result<> take_census(Task& task, PartitionKey partition,
                               std::vector<uint64_t> groups) = 0;
  /// Tells the group's coordinator that its queue in a copy is in use. Once this has succeeded, the
  /// mirror of the period `mirror_since` resets that queue no more (I-F5). It returns within some
  /// seconds.
  virtual Result<> report_use(Task& task, PartitionKey partition, std::string group,
                              int64_t mirror_since) = 0;

  QueueBudget budget;
  Mutex index_naming;  ///< For PlaceFiles.
};

}  // namespace taffrail
