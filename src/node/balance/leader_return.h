// Returns leaderships to their preferred replicas, as Kafka's auto.leader.rebalance.enable does.
//
// The preferred replica asks its leader for the transfer, by the call that ElectLeaders uses. It
// alone knows whether its broker serves, and whether its disk and its log are fit to lead. A leader
// of an earlier release answers that call too.
#pragma once

#include <functional>

#include "api/context.h"
#include "net/peer_channel.h"

namespace taffrail {

/// Runs on one shard, until the task is cancelled or `serving` gives false. After each interval of
/// NodeConfig::leader_return_seconds in which the disk was neither slow nor full, it takes the
/// shard's partitions back. A transfer blocks appends, so there is only one at a time.
/// The preferred replica of a new or moved partition asks as soon as it is in sync. `has_led` says
/// whether this shard has ever announced itself as the partition's leader. `changes` counts the
/// changes of the metadata.
void run_leader_return(Task& task, BrokerContext& shard, const PeerChannel& peers,
                       const std::function<bool()>& serving,
                       const std::function<bool(const PartitionKey&)>& has_led,
                       const uint64_t& changes);

}  // namespace taffrail
