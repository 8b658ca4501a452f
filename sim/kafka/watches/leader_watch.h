// I-M8: once a cluster has healed, its preferred replicas lead again.
#pragma once

#include <optional>
#include <vector>

#include "base/violation.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// Finds a partition that its preferred replica could lead and does not. Only partitions whose
/// preferred replica is on one of the `healed` brokers count.
std::optional<Violation> find_unreturned_leader(SimCluster& cluster,
                                                const std::vector<uint32_t>& healed);

/// Whether the partition's preferred replica has been elected.
bool is_led_by_preferred(const SimCluster& cluster, const PartitionKey& key);

}  // namespace taffrail::sim
