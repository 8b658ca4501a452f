// A client for kOutsize. It sets a key in a batch that unpacks to more than 32 MiB, and deletes the
// key. Compaction first meets the batch under a max.message.bytes that forbids unpacking it, and
// then under one that allows it. The value must never outlive its tombstone.
#pragma once

#include <memory>

#include "sim/activity.h"
#include "sim/cluster.h"

namespace taffrail::sim {

/// It works until the world's time is `length` at most. Its topic has one replica, because each
/// pass over the batch takes real time.
std::unique_ptr<Activity> make_outsize(SimCluster& cluster, Duration length);

}  // namespace taffrail::sim
