// Unclean elections, by which an operator gives up the entries that only lost replicas held.
#pragma once

#include "consensus/driver/group.h"

namespace taffrail {

/// See RaftDriver::give_up_question().
Result<> elect_uncleanly(Task& task, DriverState& driver, const PartitionKey& key,
                         const std::vector<BrokerId>& alive);
/// The "give-up" service, which calls elect_uncleanly().
Result<Chain> serve_give_up(Task& task, DriverState& driver, Slice body);
/// The "log-end" service, which reports this replica's last entry, or the last of its prefix.
Result<Chain> serve_log_end(DriverState& driver, Slice body);
struct ReplicaEnd {
  ReplicaId replica;
  EntryId last;
  /// Set for kCommitted: the offset after that entry, or kNoOffset if the replica cannot tell.
  std::optional<Offset> committed_end = {};
};
/// Versions before 0.5 refuse all but kLast, with kCorrupt. Version 0.5 sets no `committed_end`.
enum class LogEdge : uint8_t { kLast, kPrefix, kCommitted };
/// Calls that service. Returns nothing if the node has no replica.
Result<std::optional<ReplicaEnd>> call_for_log_end(Task& task, DriverState& driver, BrokerId node,
                                                   const PartitionKey& key,
                                                   LogEdge edge = LogEdge::kLast);
/// The fiber that reports why group 0 has no leader, and acts on DriverOptions::unclean.
void run_unclean_start(Task& task, DriverState& driver);

}  // namespace taffrail
