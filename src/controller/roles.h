// Nodes that are controllers only. Such a node keeps the cluster's metadata and no partition.
// It has no listener for clients, so Metadata does not list it, and it counts for neither
// replication factors nor retention.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "controller/cluster_image.h"

namespace taffrail {

/// BrokerRecord::settings of a node that is a controller only.
ConfigMap controller_only_settings();
bool is_controller_only(const BrokerRecord& node);
/// Whether `node` is registered as a controller only. takes_replicas() is false for it.
bool is_controller_only(const ClusterImage& image, BrokerId node);
/// All such nodes, sorted.
std::vector<BrokerId> controller_only_nodes(const ClusterImage& image);

/// Why `node` cannot register in its role; nothing if it can.
std::optional<std::string> why_role_is_refused(const ClusterImage& image, const BrokerRecord& node);
/// Why an operator cannot assign a replica to `node`; nothing if that is possible.
std::optional<std::string> why_not_assignable(const ClusterImage& image, BrokerId node);

}  // namespace taffrail
