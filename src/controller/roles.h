// Nodes that are controllers only. Such a node keeps the cluster's metadata and no partition.
// Metadata does not list it, and it counts for neither replication factors nor retention.
#pragma once

#include "controller/cluster_image.h"

namespace taffrail {

/// Whether `node` is registered as a controller only. takes_replicas() is false for it.
bool is_controller_only(const ClusterImage& image, BrokerId node);

}  // namespace taffrail
