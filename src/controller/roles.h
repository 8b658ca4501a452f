// Nodes that are controllers only. Such a node keeps the cluster's metadata and no partition.
// It has no listener for clients, so Metadata does not list it, and it counts for neither
// replication factors nor retention.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "controller/image/cluster_image.h"

namespace taffrail {

/// BrokerRecord::settings of a node that is a controller only.
ConfigMap controller_only_settings();
bool is_controller_only(const BrokerRecord& node);
/// Whether `node` is registered as a controller only. takes_replicas() is false for it.
bool is_controller_only(const ClusterImage& image, BrokerId node);
/// All such nodes, sorted.
std::vector<BrokerId> controller_only_nodes(const ClusterImage& image);

/// Adds a node's super users to its BrokerRecord::settings. The leader of the metadata must not
/// give their names to the users of a mirror or a backup, and its own file may lack them.
void register_super_users(const std::vector<std::string>& principals, ConfigMap& settings);
/// The super users of all nodes, without "User:".
std::set<std::string> registered_super_users(const ClusterImage& image);

/// The static config whose presence shows that Kafka's configuration states the default factor.
inline constexpr const char* kStatedFactorConfig = "default.replication.factor";
/// Whether a new topic needs the full default replication factor, however few brokers there are.
/// Brokers do not found a cluster with separate controllers, so more of them may still be starting.
bool needs_full_factor(const ClusterImage& image, const ConfigMap& statics);

/// Why `node` cannot register in its role; nothing if it can.
std::optional<std::string> why_role_is_refused(const ClusterImage& image, const BrokerRecord& node);
/// Why an operator cannot assign a replica to `node`; nothing if that is possible.
std::optional<std::string> why_not_assignable(const ClusterImage& image, BrokerId node);

}  // namespace taffrail
