// One log as its store owns it. Each part refers only to parts that are declared before it. Raft
// and partitions get `log`. The checkpointer, the cache and recovery work on the parts.
#pragma once

#include "storage/log/frames.h"

namespace taffrail {

struct LogParts {
  LogParts(Store& store, PartitionKey key, uint32_t slot) : home(store, key, slot) {}

  LogHome home;
  LogOutline outline;
  SegmentSet segments{home, outline};
  LogTail tail{home, outline, segments};
  LogPromise promise{outline};
  SnapshotFile snapshot{home};
  LogFrames frames{home, outline, segments, promise, snapshot};
  Log log{*this};
};

}  // namespace taffrail
