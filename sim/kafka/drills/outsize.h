// A client for kOutsize. It sets a key in a batch that unpacks to more than 32 MiB, and deletes the
// key. Compaction first meets the batch under a max.message.bytes that forbids unpacking it, and
// then under one that allows it. The value must never outlive its tombstone.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// It works up to a minute beyond the world's time `length`, because other oracles allow no deleted
/// value in a compacted file. Its topic has one replica, since each pass takes real time.
std::unique_ptr<Activity> make_outsize(SimCluster& cluster, Duration length);

}  // namespace taffrail::sim
