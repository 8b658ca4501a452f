// For readers that must not wait for the bucket. Partition::read() waits.
#pragma once

#include "partition/tier/tiering.h"

namespace taffrail {

/// Whether the record at `offset` exists only in the bucket.
inline bool is_cold(const Partition& partition, Offset offset) {
  return offset < partition.tiering().local_start() && offset >= partition.view().log_start;
}

/// ColdReads::ask() for any offset and any node.
inline ColdReads::Load ask_to_load(Partition& partition, Offset from) {
  if (!is_cold(partition, from)) return ColdReads::Load::kReady;
  ColdReads* cold = partition.tiering().cold;
  return cold == nullptr ? ColdReads::Load::kFailed : cold->ask(partition, from);
}

inline Fault bucket_fault() {
  return {PartitionFault::kStorage, "this broker could not read the records from the bucket", {}};
}

}  // namespace taffrail
