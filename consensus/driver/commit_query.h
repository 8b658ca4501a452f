// How a replica learns what is committed while its group has no leader. A start knows that only of
// the entries in segments, and a broker opens no replica before it has applied the assignment.
#pragma once

#include "consensus/driver/group.h"

namespace taffrail {

/// See RaftDriver::learn_commit().
void ask_for_commit(Task& task, DriverState& driver, const PartitionKey& key);
/// The "commit" service. It names the last committed entry that the asker's log may hold.
Result<Chain> serve_commit(DriverState& driver, const Slice& body);

}  // namespace taffrail
