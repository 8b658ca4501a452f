// One move of the balancer, on the partition's leader.
//
// An operator may have to move a partition off a dead broker, so an ordinary move needs only a
// majority. Nobody asked for this move, so it waits instead: no replica loses its vote or its log
// until every replica that stays is up to date (I-M9).
#pragma once

#include "controller/cluster_image.h"
#include "partition/partition.h"

namespace taffrail {

/// Takes the next step, if it is time for one. Returns true once the replicas that leave may be
/// deleted. A replica counts as present if it was heard within `heard_within`. Does not wait.
bool advance_balancer_move(Partition& partition, const PartitionRecord& record,
                           const ClusterImage& image, Instant now, Duration heard_within);

}  // namespace taffrail
