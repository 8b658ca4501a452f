// mirror.memory_bytes of one shard. Records count from before their fetch until they are committed,
// so memory grows neither with the lag nor while the replicas here are slower than the source.
#pragma once

#include <deque>
#include <map>

#include "api/context.h"

namespace taffrail::mirror {

class FetchMemory {
 public:
  explicit FetchMemory(BrokerContext& broker)
      : broker_(broker), limit_(broker.config().mirror.memory) {}

  /// A partition has up to two such fetches uncommitted, which leaves a quarter to the others.
  ByteCount fetch_max() const { return std::min(limit_ / 8 * 3, 64_MiB); }
  /// Reserves from 1 to `wanted` bytes. It waits only briefly, because partitions that cannot
  /// commit must not stop the others (I-F7). Errors: kCancelled.
  Result<ByteCount> reserve(Task& task, ByteCount wanted);
  void release(ByteCount bytes) { used_ -= bytes; }
  /// Counts `bytes` until the present end of the log is committed, or the leadership ends.
  void charge(const Partition& partition, ByteCount bytes);
  /// False while the partition has to commit some records before it fetches more.
  bool admits(const PartitionKey& key);

 private:
  struct Charge {
    Term term;
    Offset end;
    ByteCount bytes;
  };
  struct Uncommitted {
    std::deque<Charge> charges;
    ByteCount bytes = 0;
  };
  void settle(const PartitionKey& key, Uncommitted& of);

  BrokerContext& broker_;
  const ByteCount limit_;
  ByteCount used_ = 0;
  std::map<PartitionKey, Uncommitted> uncommitted_;
  Mutex turn_;  ///< It is held while a fetcher waits for memory, so that none starves.
};

}  // namespace taffrail::mirror
