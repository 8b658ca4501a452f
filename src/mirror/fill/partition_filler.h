// Writes batches at their own offsets into a partition that is restored or undeleted.
#pragma once

#include "api/context.h"
#include "partition/mirror/mirroring.h"

namespace taffrail::mirror {

/// It serves one leadership and one role of one partition. Once either has changed, every call
/// fails with kNotLeader (I-F4). The log's end is the only position, so any leader can continue.
class PartitionFiller {
 public:
  /// `shard` outlives the result. Faults: kReadOnly unless the topic follows `origin`, which is
  /// kBackup or kTrash; kNotLeader.
  static Faulty<PartitionFiller> open(BrokerContext& shard, const PartitionKey& key,
                                      CopyOrigin origin);

  Term term() const { return ticket_.term; }
  /// The pointer is valid until the next wait.
  Faulty<Partition*> partition() const;

  /// Appends whole batches, and skips those that the log has. While too much is uncommitted, it
  /// waits until `deadline`. Faults: kBatch if the last batch is cut; as Mirroring::append().
  Faulty<void> append(Task& task, const Slice& batches, Instant deadline) const;
  /// Waits until the log is committed up to its present end, and returns that end.
  /// Faults: also kTimedOut.
  Faulty<Offset> await_commit(Task& task, Instant deadline) const;
  /// Deletes the records below `start`, which the original had deleted. Returns the log's start.
  /// Faults: also kOffsetNotAvailable until the log is committed up to `start`; as
  /// Partition::delete_records().
  Faulty<Offset> set_start(Task& task, Offset start, Instant deadline) const;

 private:
  PartitionFiller(BrokerContext& shard, const PartitionKey& key, MirrorTicket ticket)
      : shard_(&shard), key_(key), ticket_(ticket) {}

  BrokerContext* shard_;
  PartitionKey key_;
  MirrorTicket ticket_;
};

}  // namespace taffrail::mirror
