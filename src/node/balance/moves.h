// Carries out the moves of partitions, on their leaders.
//
// An operator may have to move a partition off a dead broker, so an ordinary move needs only a
// majority. But no move deletes a replica that may hold the only intact copy of an entry (I-M10).
//
// Nobody asked for the balancer's moves, so they wait for more: no replica loses its vote or its
// log until every replica that stays is up to date and reports no damage (I-M9).
#pragma once

#include <vector>

#include "api/context.h"
#include "controller/commands.h"
#include "net/peer_channel.h"

namespace taffrail {

/// Takes the next step of each of these moves, if it is time for one. Returns the moves whose old
/// replicas may now be deleted. It may wait two seconds for the reports of other brokers.
std::vector<FinishMoveCommand> advance_moves(Task& task, BrokerContext& shard, PeerChannel& peers,
                                             const std::vector<PartitionKey>& keys);

}  // namespace taffrail
