// Looks at the consumer groups inside the brokers, on behalf of the simulated clients.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

struct GroupReplicas {
  std::vector<Violation> violations;
  uint64_t expired = 0;  ///< Offsets that expired in the log.
};

/// I-G5 in a settled cluster: the groups of every replica are what a replay of its log gives, and
/// the same on all that have applied as much. I-G1 and I-G6 at each entry of each log: nobody holds
/// what another has, and where offsets expire, after `retention`, those that go had their time.
/// Workloads that delete offsets otherwise are none of these.
GroupReplicas check_group_replicas(SimCluster& cluster, const AppliedLogs& applied,
                                   Duration retention);

/// Describes a group that still exists and is no queue, or says that no broker coordinates.
std::optional<std::string> find_unexpired_group(SimCluster& cluster);

/// Finds an offset of a deleted topic, whose name now has the id `current`.
std::optional<Violation> find_stale_offset(SimCluster& cluster, std::string_view topic,
                                           TopicId current);

/// Makes the node's replica of the groups' log `key` apply a record that it cannot read. Returns
/// false if the node has no such replica.
bool apply_unreadable_record(taffrail::Node& node, const PartitionKey& key);

}  // namespace taffrail::sim
