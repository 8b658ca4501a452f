// The operator carries out the fault `administer` on whatever the run's clients use.
#pragma once

#include <memory>

#include "sim/kafka/cluster.h"
#include "sim/kafka/operator/metadata_audit.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// The models write a broker as one digit.
inline constexpr uint32_t kOperatorBrokersMax = 9;

struct OperatorOptions {
  client::ClusterOptions access;  ///< It has all rights.
  Duration length;
  int16_t replicas = 3;
  bool may_reshape = true;  ///< See OrderDraws.
  bool may_restore = false;
  bool enforces_rules = false;
  bool has_access_clients = false;  ///< They change rules too.
  /// Carries out a fault as a step of a procedure. It is called outside fibers.
  std::function<void(const Fault&)> strike;
};

/// `states` outlives the operator, and grows with the run.
std::unique_ptr<Activity> make_operator(SimCluster& cluster, const MetadataStates& states,
                                        OperatorOptions options);

/// Reads the records, groups, queues and transactions that `broker` leads or coordinates, so that
/// the audit can judge the responses.
void read_everything_at(Task& task, client::Cluster& view, BrokerId broker);

}  // namespace taffrail::sim
