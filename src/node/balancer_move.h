// The moves of the balancer, on the leaders of their partitions.
//
// An operator may have to move a partition off a dead broker, so an ordinary move needs only a
// majority. Nobody asked for these moves, so they wait instead: no replica loses its vote or its
// log until every replica that stays is up to date and reports no damage (I-M9).
#pragma once

#include <vector>

#include "api/context.h"
#include "controller/commands.h"
#include "net/peer_channel.h"

namespace taffrail {

/// Takes the next step of each of these moves, if it is time for one. Returns the moves whose old
/// replicas may now be deleted. It may wait two seconds for the reports of other brokers.
std::vector<FinishMoveCommand> advance_balancer_moves(Task& task, BrokerContext& shard,
                                                      PeerChannel& peers,
                                                      const std::vector<PartitionKey>& keys);

}  // namespace taffrail
