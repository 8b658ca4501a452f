// Whether a broker can be restarted without stopping writes to the metadata or to a partition.
#pragma once

#include "admin/health/findings.h"
#include "client/admin/cluster_admin.h"

namespace taffrail::admin {

/// What would lack replicas that are ready (admin/health/readiness.h) and in mutual contact
/// (admin/health/presence.h) without broker `id`. Nothing if it is safe to restart.
/// Errors: kNotFound if it is not registered, and those of client::Admin.
Result<Findings> check_restart(Task& task, client::Cluster& cluster, BrokerId id, Instant deadline);

}  // namespace taffrail::admin
