// Gateways under faults, and clients that use their schema registry over HTTP
// (docs/internals/simulator.md).
#pragma once

#include <memory>
#include <vector>

#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/themes/registry.h"
#include "sim/kafka/workloads/activity.h"
#include "sim/world/world.h"

namespace taffrail::sim {

class Keyring;
class SimCluster;

struct RegistryOptions {
  std::vector<NodeId> machines;  ///< One for each gateway.
  Keyring* keyring = nullptr;    ///< Null in a run without security.
  int16_t replicas = 3;
  Duration length;
  /// Some brokers may never return, and no topic can be created without them.
  bool may_lack_brokers = false;
  SchemasOrigin origin = SchemasOrigin::kCreated;
  Duration segment_time;
  Duration tombstone_time;
  bool validates = false;  ///< A topic validates the schema ids of its records.
  bool posts = false;      ///< Records are produced over HTTP.
  bool pipes = false;      ///< A pipe runs beside each gateway.
  bool consumers = false;  ///< Records are read over HTTP.
  int32_t offsets_partitions = 1;
};

/// `cluster` and `applied` outlive the result.
std::unique_ptr<Activity> make_registry_workload(SimCluster& cluster, const AppliedLogs& applied,
                                                 RegistryOptions options);

}  // namespace taffrail::sim
