// What is wrong with a cluster, or soon may be: its brokers, group 0, partitions, transactions and
// queues.
#pragma once

#include "admin/health/findings.h"
#include "client/admin/cluster_admin.h"

namespace taffrail::admin {

struct Health {
  Findings findings;
  size_t brokers = 0;  ///< How many are registered.
  size_t partitions = 0;
};

/// A cluster without a controller is a finding. Errors: those of client::Admin, if no broker names
/// the brokers or the topics before `deadline`.
Result<Health> check_health(Task& task, client::Cluster& cluster, Instant deadline);

}  // namespace taffrail::admin
