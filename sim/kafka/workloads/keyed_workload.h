// Clients of a compacted topic. Writers set keys, delete them and set them again. A reader starts
// over from the beginning again and again. Passes follow each other within a second, and a broker
// that a fault takes away often misses tombstones that are forgotten when it returns.
#pragma once

#include <memory>

#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

struct KeyedOptions {
  int16_t replication_factor = 3;
  uint32_t operations = 200;  ///< Records to send, over all writers.
  Duration spread = 9_s;      ///< Over which they are sent.
  bool transactions = false;  ///< One of the writers commits and aborts transactions.
};

/// `cluster` and `applied` outlive the activity.
std::unique_ptr<Activity> make_keyed_workload(SimCluster& cluster, const AppliedLogs& applied,
                                              const KeyedOptions& options);

}  // namespace taffrail::sim
