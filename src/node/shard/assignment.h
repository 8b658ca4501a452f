// What group 0 knows of a partition's replicas, in the form in which Raft takes it.
#pragma once

#include "api/routing/leaders.h"
#include "consensus/raft/doubt.h"
#include "controller/image/cluster_image.h"

namespace taffrail {

/// The assignment of `key`; one without a revision if the image does not have the partition.
Assignment assignment_of(const ClusterImage& image, const Leaders& leaders,
                         const PartitionKey& key);

}  // namespace taffrail
