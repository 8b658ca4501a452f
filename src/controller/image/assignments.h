// What holds of the replicas of a partition wherever they are set: by a record, or by a snapshot.
#pragma once

#include <map>
#include <vector>

#include "controller/image/cluster_image.h"

namespace taffrail {

using Brokers = std::map<BrokerId, BrokerRecord>;

/// Every partition has replicas, each on the disk where its broker keeps it, no two on one broker.
bool well_placed(const PartitionKey& key, const std::vector<ReplicaId>& replicas,
                 const Brokers& brokers);
/// The partitions of `topic` from number `first` on.
bool well_placed(const TopicId& topic, size_t first, const std::vector<PartitionRecord>& partitions,
                 const Brokers& brokers);
bool well_formed(const TopicRecord& topic, const Brokers& brokers);

/// Every step of a move keeps enough state to continue or cancel: a possible Raft member stays
/// listed until the group has removed it.
void start_move(PartitionRecord& partition, std::vector<ReplicaId> to, LogIndex index);
/// A record was decided for one index, and that is where it stands: the entry's own index is the
/// revision.
void set_revision(std::vector<PartitionRecord>& partitions, size_t from, LogIndex index);

}  // namespace taffrail
